import { createHash } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { mvccpb } from "@kvorum/api";
import { writeBoltFileTo } from "@kvorum/backends/boltfile";
import { nodeFileSystem } from "@kvorum/base/node";
import { encodeRevisionKey } from "@kvorum/mvcc";

/** A put, or without a value a deletion. With `joins` it has the revision of the change before. */
export type Change = {
  key: string;
  value?: string;
  version?: number;
  lease?: bigint;
  joins?: boolean;
};
export type Records = Record<string, [key: Uint8Array, value: Uint8Array][]>;

/** Writes a snapshot whose first change has revision 2. */
export async function saveSnapshot(
  file: string,
  changes: readonly Change[],
  others: Records = {},
): Promise<void> {
  const generations = new Map<string, { createRevision: number; version: number }>();
  let [revision, sub] = [1, 0];
  const key = changes.map(({ key, value, version, lease, joins }): Records[string][number] => {
    [revision, sub] = joins ? [revision, sub + 1] : [revision + 1, 0];
    const place = Buffer.from(encodeRevisionKey(revision, sub));
    const generation = generations.get(key) ?? { createRevision: revision, version: 0 };
    generation.version = version ?? generation.version + 1;
    if (value === undefined) generations.delete(key);
    else generations.set(key, generation);
    const put = value !== undefined && {
      ...generation,
      modRevision: revision,
      value: Buffer.from(value),
      lease,
    };
    const record = mvccpb.KeyValue.fromPartial({ key: Buffer.from(key, "latin1"), ...put });
    const bytes = mvccpb.KeyValue.encode(record).finish();
    return [put ? place : Buffer.concat([place, Buffer.from("t")]), bytes];
  });
  const buckets: Records = { key, ...others };
  async function* scan(bucket: string) {
    const records = buckets[bucket] ?? [];
    if (records.length > 0)
      yield { keys: records.map(([k]) => k), values: records.map(([, v]) => v) };
  }
  const opened = await nodeFileSystem.open(file, "create");
  await writeBoltFileTo({ scan }, opened);
  await opened.close();
  appendFileSync(file, createHash("sha256").update(readFileSync(file)).digest());
}

export const times = (count: number, change: (i: number) => Change) =>
  Array.from({ length: count }, (_, i) => change(i));
