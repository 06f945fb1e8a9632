import { parentPort, workerData } from "node:worker_threads";
import { assert } from "@kvorum/base";
import type { PackedRecords } from "../port/packed-formats.ts";
import type { Bucket, ScanRange } from "../port/port.ts";
import type { BatchMemory } from "../shared/scan/batch-memory.ts";
import { PackedBuilder } from "../shared/scan/packed-batch.ts";
import { type ServedView, serveScans } from "../shared/scan/serve-scans.ts";
import { type Request, respond } from "../shared/thread/messages.ts";
import { chunksOf } from "../snapshot/view-chunks.ts";
import type { Scannable, Store } from "./definition.ts";
import { openInThread } from "./open-in-thread.ts";
import { readPart, storedRange } from "./stored-records.ts";
import type { WorkerData } from "./worker-data.ts";

/**
 * The worker thread that holds and scans the views of an engine with a `module`, so that a full scan
 * blocks nothing else. It opens the store again for the first view.
 */
const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const data: WorkerData = workerData;
let store: Promise<Store> | undefined;

serveScans(port, { file: data.directory, chunksOf }, async (): Promise<ServedView> => {
  store ??= openInThread(data).catch((error: unknown) => {
    // The error may be transient, so the next view retries.
    store = undefined;
    throw error;
  });
  const moment = await (await store).view!();
  return {
    scan: (bucket, range, memory) => packedParts(moment, { bucket, range, memory }),
    close: async () => void (await moment.close?.()),
  };
});

port.on("message", ({ id, kind }: Request<{ readonly kind: string }>) => {
  if (kind !== "close") return;
  void respond(
    port,
    { id, file: data.directory },
    async () => void (await (await store)?.close?.()),
  );
});

interface Part {
  readonly bucket: Bucket;
  readonly range: ScanRange;
  readonly memory: BatchMemory;
}

async function* packedParts(
  source: Scannable,
  { bucket, range, memory }: Part,
): AsyncGenerator<PackedRecords, void> {
  const builder = new PackedBuilder({ memory });
  const { start, end } = storedRange(range);
  for (let next: Buffer | undefined = start; next !== undefined;) {
    const part = await readPart(source, {
      bucket,
      file: data.directory,
      range: { start: next, end },
    });
    const { keys, values } = part.batch;
    for (let i = 0; i < keys.length; i++) builder.addParts(keys[i]!, values[i]!);
    if (!builder.empty) yield { ...builder.take(), inOrder: true };
    next = part.next;
  }
}
