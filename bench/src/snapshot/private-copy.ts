import { leasepb } from "@kvorum/api";
import type { Bucket, ScanBatch } from "@kvorum/backends";
import { type BoltFile, writeBoltFileTo } from "@kvorum/backends/boltfile";
import { messageOf } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { revisionKeyMain } from "@kvorum/mvcc";
import { BenchError } from "../bench-error.ts";
import { type Growth, scanCopies } from "./growth.ts";
import { withSnapshot } from "./snapshot-file.ts";

/**
 * Left out are users, who would lock the bench out, alarms, which would refuse its writes, and the
 * members with their addresses.
 */
const COPIED: readonly Bucket[] = ["key", "lease", "meta"];
/** No key may expire while it is measured. */
const LEASE_TTL_SECONDS = 30 * 24 * 3600;

/**
 * Writes the database from which every engine is restored: all keys with their past revisions, and
 * then the copies of `growth`.
 * @param to in a directory that only this user can enter
 * @throws BenchError "USAGE"
 */
export function writePrivateCopy({
  from,
  to,
  growth,
}: {
  from: string;
  to: string;
  growth?: Growth | undefined;
}): Promise<void> {
  return withSnapshot(from, async (bolt) => {
    try {
      const copy = await nodeFileSystem.open(to, "create");
      const source = { scan: (bucket: Bucket) => scanForCopy(bolt, bucket, growth) };
      await writeBoltFileTo(source, copy).finally(() => copy.close());
    } catch (cause) {
      const message = `--snapshot ${from} can't be copied to ${to}: ${messageOf(cause)}`;
      throw new BenchError("USAGE", message, { cause });
    }
  });
}

async function* scanForCopy(
  bolt: BoltFile,
  bucket: Bucket,
  growth?: Growth,
): AsyncIterable<ScanBatch> {
  if (!COPIED.includes(bucket)) return;
  let lastRevision = 0;
  for await (const { keys, values } of bolt.scan(bucket)) {
    if (bucket === "key" && keys.length > 0) lastRevision = revisionKeyMain(keys.at(-1)!);
    yield { keys, values: bucket === "lease" ? values.map(prolonged) : values };
  }
  if (bucket === "key" && growth?.copies) yield* scanCopies(bolt, growth, lastRevision);
}

function prolonged(record: Uint8Array): Uint8Array {
  const { ID } = leasepb.Lease.decode(record);
  return leasepb.Lease.encode({ ID, TTL: LEASE_TTL_SECONDS, RemainingTTL: 0 }).finish();
}
