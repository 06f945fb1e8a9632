// Tells by its records whether a snapshot file shares a WAL's history. A store at an entry of the
// WAL got its newest revisions from the WAL's writes before that entry, in the same order.
import { createHash } from "node:crypto";
import { decodeProposal, type etcdserverpb, mvccpb } from "@kvorum/api";
import type { View } from "@kvorum/backends";
import { asBuffer, equalBytes, type LogIndex, type MainRevision, utf8 } from "@kvorum/base";
import { TOMBSTONE_KEY_BYTES } from "@kvorum/mvcc";
import { type Entry, EntryType } from "@kvorum/raft";
import { mainRevision } from "../storage/snapshot/import-bolt.js";
import type { SharedHistory } from "../storage/wal/fingerprints.js";
import { readWal } from "../storage/wal/read-wal.js";
import { repairLimits } from "./limits.js";
import type { PlanContext } from "./source.js";

/** An entry that may have made a revision. */
interface Write {
  readonly index: LogIndex;
  /** The `putId` of each put, in whichever branch. One that keeps the old value has that of its key. */
  readonly puts: ReadonlySet<string>;
  /** A put without a condition, a lease or a user, which is hardly ever refused. */
  readonly isCertain: boolean;
}

interface Revision {
  readonly main: MainRevision;
  /** For each record that is no tombstone: the `putId` with its value, and without. */
  readonly puts: (readonly [string, string])[];
}

/**
 * "other" is strong evidence, but no proof: the member may have refused those puts, as under the
 * alarm NOSPACE. "unknown": the WAL has no puts up to `index`.
 */
export async function compareWrites(
  context: PlanContext,
  store: Pick<View, "scan">,
  index: LogIndex,
): Promise<SharedHistory> {
  const writes = await readWrites(context, index);
  if (writes.every(({ puts }) => puts.size === 0)) return "unknown";
  const compacted = await readCompactRevision(store);
  let end = writes.length;
  let hasMatch = false;
  for (const { main, puts } of (await readNewestRevisions(context, store)).toReversed()) {
    const made = (write: Write) => puts.every((ids) => ids.some((id) => write.puts.has(id)));
    // Any write may have deleted keys, except a plain put.
    const explains = (write: Write) => (puts.length > 0 ? made(write) : !write.isCertain);
    const at = writes.findLastIndex((write, i) => i < end && explains(write));
    // The writes in between came after this revision, so no compaction has removed their records.
    if (main >= compacted && writes.slice(at + 1, end).some(({ isCertain }) => isCertain))
      return "other";
    if (at < 0) break;
    hasMatch ||= puts.length > 0;
    end = at;
  }
  return hasMatch ? "same" : "other";
}

/** The last writes up to `index`, oldest first. */
async function readWrites({ fs, dataDir, wal }: PlanContext, index: LogIndex): Promise<Write[]> {
  const writes: Write[] = [];
  const onEntry = (entry: Entry): void => {
    while ((writes.at(-1)?.index ?? 0) >= entry.index) writes.pop();
    const isWanted = entry.index <= index && entry.index > index - repairLimits.comparedEntriesMax;
    const write = isWanted ? writeOf(entry) : undefined;
    if (write !== undefined) writes.push(write);
  };
  const loading = { applied: Number.MAX_SAFE_INTEGER, bytesMax: 0 };
  await readWal({ fs, directory: dataDir.walDirectory, snapshot: wal.base, loading, onEntry });
  return writes;
}

function writeOf({ index, type, data }: Entry): Write | undefined {
  if (type !== EntryType.Normal || data.length === 0) return undefined;
  const { put, deleteRange, txn, other, username } = decodeProposal(data);
  if (!(put ?? deleteRange ?? txn ?? other?.leaseRevoke)) return undefined;
  const all = put ? [put] : txn ? putsOf(txn) : [];
  const puts = new Set(
    all.map((each) => putId(each.key, each.ignoreValue ? undefined : each.value)),
  );
  const isPlain = put !== undefined && put.lease === 0n && !put.ignoreValue && !put.ignoreLease;
  return { index, puts, isCertain: isPlain && username === "" };
}

function putsOf({ success, failure }: etcdserverpb.TxnRequest): etcdserverpb.PutRequest[] {
  return [...success, ...failure].flatMap(({ request }) => {
    if (request?.$case === "requestTxn") return putsOf(request.value);
    return request?.$case === "requestPut" ? [request.value] : [];
  });
}

/** Oldest first. A file can't be scanned backwards, so all of it is read. */
async function readNewestRevisions(
  { signal }: PlanContext,
  store: Pick<View, "scan">,
): Promise<Revision[]> {
  const countMax = repairLimits.comparedRecordsMax;
  let records: (readonly [key: Uint8Array, value: Uint8Array])[] = [];
  let bytes = 0;
  for await (const { keys, values } of store.scan("key")) {
    signal?.throwIfAborted();
    records = [...records, ...keys.map((key, i) => [key, values[i]!] as const)].slice(-countMax);
    bytes = records.reduce((sum, [, value]) => sum + value.length, 0);
    while (bytes > repairLimits.loadedBytesMax && records.length > 1)
      bytes -= records.shift()![1].length;
  }
  const revisions: Revision[] = [];
  for (const [revisionKey, record] of records) {
    // A restore that bumps the revision leaves an empty record.
    if (record.length === 0) continue;
    const main = mainRevision(revisionKey);
    if (revisions.at(-1)?.main !== main) revisions.push({ main, puts: [] });
    if (revisionKey.length === TOMBSTONE_KEY_BYTES) continue;
    const { key, value } = mvccpb.KeyValue.decode(asBuffer(record));
    revisions.at(-1)!.puts.push([putId(key, value), putId(key, undefined)]);
  }
  return revisions;
}

async function readCompactRevision(store: Pick<View, "scan">): Promise<MainRevision> {
  const wanted = utf8("scheduledCompactRev");
  for await (const { keys, values } of store.scan("meta")) {
    const at = keys.findIndex((key) => equalBytes(key, wanted));
    if (at >= 0) return mainRevision(values[at]!);
  }
  return 0;
}

function putId(key: Uint8Array, value: Uint8Array | undefined): string {
  const hash = createHash("sha256").update(`${key.length} ${value?.length} `).update(key);
  return (value ? hash.update(value) : hash).digest("base64");
}
