import { bytesToLatin1, latin1ToBytes } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { CtlError } from "../../cli/ctl-error.ts";
import { readPages, type Side } from "./read-pages.ts";

/** A server drops a progress request while a watcher is catching up, so the request is repeated. */
const PROGRESS_EVERY_MS = 250;

interface Comparison {
  readonly source: Side;
  readonly destination: Side;
  /** The source's revision to compare with. */
  readonly revision: number;
  /** The revision from which the mirror will follow the source's changes. */
  readonly followedFrom: number;
  readonly signal: AbortSignal;
}

/**
 * Finds the destination's keys that the source lacks, and that no change to come will delete.
 * @returns them without their prefix, in order
 * @throws ClientError of either cluster
 */
export async function findExtraKeys(comparison: Comparison): Promise<Buffer[]> {
  const { source, destination, revision, followedFrom, signal } = comparison;
  const extra = new Set<string>();
  const sourceNames = names(source, { revision, signal });
  let next: IteratorResult<string, void> | undefined;
  for await (const name of names(destination, { signal })) {
    next ??= await sourceNames.next();
    while (!next.done && next.value < name) next = await sourceNames.next();
    if (next.value !== name) extra.add(name);
  }
  if (extra.size > 0 && followedFrom <= revision) await dropDeleted(extra, comparison);
  return [...extra].map(latin1ToBytes);
}

async function* names(
  side: Side,
  options: { readonly revision?: number; readonly signal: AbortSignal },
): AsyncGenerator<string, void, undefined> {
  for await (const { kvs } of readPages(side, { ...options, keysOnly: true })) {
    for (const { key } of kvs) yield nameOf(key, side);
  }
}

/** Takes those out of `extra` that the source has deleted from `followedFrom` on. */
async function dropDeleted(
  extra: Set<string>,
  { source, revision, followedFrom, signal }: Comparison,
): Promise<void> {
  const watcher = source.client.watch(source.prefix, {
    prefix: true,
    startRevision: followedFrom,
    without: ["put"],
    progressNotify: true,
    signal,
  });
  const requests = nodeClock.every(PROGRESS_EVERY_MS, () => watcher.requestProgress());
  try {
    for await (const { header, events } of watcher) {
      for (const { kv } of events) extra.delete(nameOf(kv!.key, source));
      if (extra.size === 0 || (events.length === 0 && header.revision >= revision)) return;
    }
  } finally {
    requests.clear();
  }
  throw new CtlError("error", "context canceled");
}

/** A key without its prefix, one character a byte, so that names sort as keys do. */
function nameOf(key: Buffer, { prefix }: Side): string {
  return bytesToLatin1(key.subarray(prefix.length));
}
