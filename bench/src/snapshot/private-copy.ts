import { leasepb } from "@kvorum/api";
import type { Bucket, ScanBatch } from "@kvorum/backends";
import { type BoltFile, writeBoltFileTo } from "@kvorum/backends/boltfile";
import { messageOf } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import { withSnapshot } from "./snapshot-file.ts";

/**
 * Left out are users, who would lock the bench out, alarms, which would refuse its writes, and the
 * members with their addresses.
 */
const COPIED: readonly Bucket[] = ["key", "lease", "meta"];
/** No key may expire while it is measured. */
const LEASE_TTL_SECONDS = 30 * 24 * 3600;

/**
 * Writes the database from which every engine is restored: all keys with their past revisions.
 * @param to in a directory that only this user can enter
 * @throws BenchError "USAGE"
 */
export function writePrivateCopy({ from, to }: { from: string; to: string }): Promise<void> {
  return withSnapshot(from, async (bolt) => {
    try {
      const copy = await nodeFileSystem.open(to, "create");
      const source = { scan: (bucket: Bucket) => scanForCopy(bolt, bucket) };
      await writeBoltFileTo(source, copy).finally(() => copy.close());
    } catch (cause) {
      const message = `--snapshot ${from} can't be copied to ${to}: ${messageOf(cause)}`;
      throw new BenchError("USAGE", message, { cause });
    }
  });
}

async function* scanForCopy(bolt: BoltFile, bucket: Bucket): AsyncIterable<ScanBatch> {
  if (!COPIED.includes(bucket)) return;
  for await (const { keys, values } of bolt.scan(bucket)) {
    yield { keys, values: bucket === "lease" ? values.map(prolonged) : values };
  }
}

function prolonged(record: Uint8Array): Uint8Array {
  const { ID } = leasepb.Lease.decode(record);
  return leasepb.Lease.encode({ ID, TTL: LEASE_TTL_SECONDS, RemainingTTL: 0 }).finish();
}
