import { bytesToLatin1 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import { type LoadResult, timedResult } from "../load/load-result.ts";
import { type Growth, isRestored } from "../snapshot/growth.ts";
import { median } from "../statistics/median.ts";
import type { RpcClient } from "../workloads/rpc-client.ts";
import { type ExpectedStore, matches } from "./expected-store.ts";
import { PREFIXES, rangeOf } from "./watch-plan.ts";

/** The default of Kubernetes' clients. Large values get smaller pages. */
const PAGE = { keys: 500, bytes: 64 * 2 ** 20 };
/** A prefix with less of the store than this is too narrow to stand for a resource. */
const SHARE_MIN = 0.1;

/** A prefix, and what a restored store has under it. */
export interface Resource {
  readonly prefix: string;
  keys: number;
  bytes: number;
}

/** The largest of the narrowest prefixes: in most clusters of Kubernetes, that of the pods. */
export function largestResource({ keys }: Growth): Resource {
  for (const pattern of PREFIXES) {
    const resources = new Map<string, Resource>();
    let allBytes = 0;
    for (const [name, { copies, valueBytes }] of keys) {
      const [prefix, bytes] = [pattern.exec(name)![0], (1 + copies) * (name.length + valueBytes)];
      const resource = resources.getOrInsert(prefix, { prefix, keys: 0, bytes: 0 });
      resource.keys += 1 + copies;
      resource.bytes += bytes;
      allBytes += bytes;
    }
    const [largest] = [...resources.values()].sort((a, b) => b.bytes - a.bytes);
    if (largest && largest.bytes >= SHARE_MIN * allBytes) return largest;
  }
  return { prefix: "", keys: 0, bytes: 0 };
}

interface Listing {
  readonly resource: Resource;
  readonly growth: Growth;
  /** What the replay has written since the restore. */
  readonly store: ExpectedStore;
}

/**
 * Lists a resource as an API server does, page after page at one revision, once or for `seconds`.
 * Every record is checked, which is not timed.
 * @throws BenchError "CHECK"
 */
export async function listResource(
  client: RpcClient,
  { resource, growth, store }: Listing,
  seconds: number,
): Promise<LoadResult> {
  let expected = resource.keys;
  for (const [name, { last }] of store.keys) {
    if (!name.startsWith(resource.prefix)) continue;
    expected += Number(last.value !== undefined) - Number(growth.keys.has(name));
  }
  const { start, end } = rangeOf(resource.prefix);
  const rangeEnd = Buffer.from(end, "latin1");
  const limit = Math.min(PAGE.keys, Math.ceil((PAGE.bytes * resource.keys) / resource.bytes) || 1);
  const listsMs: number[] = [];
  const untilMs = nodeClock.nowMs() + seconds * 1000;
  do {
    let [from, revision, left, listMs] = [start, 0, expected, 0];
    do {
      const sentMs = nodeClock.nowMs();
      const key = Buffer.from(from, "latin1");
      const { kvs, more, ...page } = await client.range({ key, rangeEnd, limit, revision });
      listMs += nodeClock.nowMs() - sentMs;
      revision ||= page.revision;
      if (kvs.length !== Math.min(limit, left) || more !== left > limit) {
        throw new BenchError("CHECK", "a list has other keys than the store");
      }
      left -= kvs.length;
      for (const record of kvs) {
        const name = bytesToLatin1(record.key);
        const own = store.keys.get(name);
        const isRight = own ? matches(record, own, own.last) : isRestored(growth, record);
        if (!isRight || name < from || !name.startsWith(resource.prefix)) {
          throw new BenchError("CHECK", "a listed record is wrong or out of order");
        }
        from = `${name}\0`;
      }
    } while (left > 0);
    listsMs.push(listMs);
  } while (nodeClock.nowMs() < untilMs);
  const figures = { listMs: median(listsMs), listedKeys: expected };
  return timedResult(listsMs, { unit: "keys", count: expected * listsMs.length, figures });
}
