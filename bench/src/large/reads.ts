import { etcdserverpb } from "@kvorum/api";
import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import { callOnce } from "../load/call-once.ts";
import { connectAll } from "../load/connect-all.ts";
import { type LoadResult, resultOf } from "../load/load-result.ts";
import { headerRevision, ProtoScan } from "../load/proto-scan.ts";
import { runLoad, SLICE_MS } from "../load/session.ts";
import { Tally } from "../load/tally.ts";
import { rangeObject, readObject } from "../objects/object-reads.ts";
import type { StoredObjects } from "../objects/stored-objects.ts";
import type { ClientConnection } from "../wire/connection.ts";
import type { Phase, PhaseContext } from "./phase.ts";

/** The default page size of the API server's clients, and of the API server towards its store. */
const PAGE = 500;
const FIRST = Buffer.from("/registry/pods/");
const END = Buffer.from("/registry/pods0");

/** Reads pods all over the store, one a call. */
export const RANGE: Phase = {
  name: "range",
  title: "range of one pod, all over the store",
  run({ load, objects }) {
    const prng = createPrng(load.seed);
    return runLoad(load, () =>
      rangeObject(objects, Math.max(0, objects.pick(prng, objects.population.pods))),
    );
  },
};

/** Lists the pods page by page, all pages at the revision of the first, as the API server does. */
export const LIST: Phase = {
  name: "list",
  title: `list of the pods in pages of ${PAGE}, one page at a time`,
  run: runList,
};

async function runList({ load, objects }: PhaseContext): Promise<LoadResult> {
  const [connection] = await connectAll(load, 1);
  const tally = new Tally(SLICE_MS);
  const startMs = nodeClock.nowMs();
  const endMs = startMs + load.seconds * 1000;
  tally.measure(startMs, Number.POSITIVE_INFINITY);
  let position: Position | undefined;
  let pods = 0;
  let bytes = 0;
  try {
    for (let nowMs = startMs; nowMs < endMs; nowMs = nodeClock.nowMs()) {
      const page = await listPage(connection!, objects, position);
      tally.success(nowMs, nodeClock.nowMs());
      pods += page.pods;
      bytes += page.bytes;
      position = page.next;
    }
  } catch (error) {
    if (!(error instanceof BenchError)) throw error;
    tally.error(error.message);
  } finally {
    connection!.close();
  }
  const untilMs = nodeClock.nowMs();
  const seconds = (untilMs - startMs) / 1000;
  return {
    ...resultOf(tally, { seconds, untilMs, unit: "pods", count: pods }),
    figures: { bytesPerSecond: bytes / seconds },
  };
}

/** Where a list goes on. */
interface Position {
  readonly from: Buffer;
  readonly revision: number;
  /** Pods that are still to come, as the page before has said. */
  readonly left: number;
}

interface Page {
  readonly pods: number;
  readonly bytes: number;
  /** Undefined behind the last page. */
  readonly next: Position | undefined;
}

const scan = new ProtoScan();

/** Reads a page and compares each pod: `kvs = 2`, `more = 3`, `count = 4`. @throws BenchError */
async function listPage(
  connection: ClientConnection,
  objects: StoredObjects,
  position: Position | undefined,
): Promise<Page> {
  const { RangeRequest } = etcdserverpb;
  const request = RangeRequest.fromPartial({
    key: position?.from ?? FIRST,
    rangeEnd: END,
    limit: PAGE,
    revision: position?.revision ?? 0,
  });
  const path = "/etcdserverpb.KV/Range";
  const bytes = await callOnce(
    connection,
    path,
    Buffer.from(RangeRequest.encode(request).finish()),
  );
  const keys: Buffer[] = [];
  let count = 0;
  scan.reset(bytes, 0, bytes.length);
  while (scan.next()) {
    if (scan.field === 4) count = scan.varint;
    if (scan.field !== 2) continue;
    const { fault, key } = readObject(objects, { bytes, start: scan.start, end: scan.end });
    if (fault !== undefined) throw new BenchError("CHECK", `a list has ${fault}`);
    if (Buffer.compare(keys.at(-1) ?? FIRST, key) >= 0) {
      throw new BenchError("CHECK", "a list is not in the order of its keys");
    }
    keys.push(key);
  }
  if (count !== (position?.left ?? count) || keys.length !== Math.min(count, PAGE)) {
    throw new BenchError("CHECK", `a page has ${keys.length} of ${count} pods`);
  }
  const left = count - keys.length;
  const revision = position?.revision ?? headerRevision(bytes, 0, bytes.length);
  const from = Buffer.concat([keys.at(-1) ?? FIRST, Buffer.alloc(1)]);
  const next = left === 0 ? undefined : { from, revision, left };
  return { pods: keys.length, bytes: bytes.length, next };
}
