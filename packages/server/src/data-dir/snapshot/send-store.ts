import { BUCKETS } from "@kvorum/backends";
import { type BoltStream, ChunkMemory, readFully } from "@kvorum/backends/boltfile";
import { endMark, type SentFile, waitMark, writePieces } from "@kvorum/backends/filestream";
import { type ByteSource, type Coding, recordStream } from "@kvorum/backends/recordstream";
import type { Clock } from "@kvorum/base";
import type { HeldStore } from "./hold-store.ts";
import { MEMBER_PATIENCE_MS } from "./limits.ts";
import { runAhead } from "./run-ahead.ts";
import type { SpoolLocation } from "./spool-location.ts";

/** What `sendStore` has sent, at the other end. */
export interface ArrivingStore {
  readonly form: "records" | "files";
  readonly source: ByteSource;
}

export interface SendStoreOptions {
  /** "files" only of a view that has them. */
  readonly form: ArrivingStore["form"];
  /** How records are encoded. Default: "zstd". */
  readonly coding?: Coding;
  readonly spool: SpoolLocation;
  readonly clock: Clock;
  /** The store's size, for the server log. */
  readonly sizeBytes: number;
}

/**
 * Streams a store to another Kvorum member. It begins at once and reads the view only once. If the
 * receiver stays slow for too long, what it has not taken waits in the spool.
 *
 * The store belongs to the stream, which must be read to its end or given up with `return()`.
 */
export function sendStore(held: HeldStore, options: SendStoreOptions): BoltStream {
  const { form, coding, spool, clock, sizeBytes: totalBytes } = options;
  const source = form === "files" ? fileStream(held) : recordStream(held.view, coding);
  const ahead = { spool, clock, patienceMs: MEMBER_PATIENCE_MS, ended: () => held.close() };
  return runAhead({ ...source, totalBytes }, ahead);
}

/** The checkpoint comes last: by then a compaction that had just been asked for has its notes. */
function fileStream({ view, checkpoint }: HeldStore): Omit<BoltStream, "totalBytes"> {
  const memory = new ChunkMemory();
  async function* chunks(): AsyncGenerator<Buffer, void, undefined> {
    yield* scanAhead({ view, checkpoint });
    yield* view.files!(memory);
    const files: SentFile[] = [];
    for (const [name, { file, sizeBytes }] of checkpoint) {
      const read = (into: Buffer, position: number) => readFully(file, into, position);
      files.push({
        owner: "checkpoint",
        name,
        sizeBytes: sizeBytes ?? (await file.sizeBytes()),
        read,
      });
    }
    yield* writePieces(files, memory);
    yield endMark();
  }
  return { chunks: chunks(), memory };
}

/**
 * Files are not unpacked, so a scan lets the view compare them with its digest. It skips the
 * revisions of a store with a checkpoint, which would take several times as long as the transfer.
 * The digest is in the files, so the receiver compares those as a start does.
 */
async function* scanAhead({
  view,
  checkpoint,
}: Omit<HeldStore, "close">): AsyncGenerator<Buffer, void, undefined> {
  for (const bucket of BUCKETS) {
    if (bucket === "key" && checkpoint.size > 0) continue;
    for await (const batch of view.scan(bucket)) {
      batch.packed?.recycle?.();
      yield waitMark();
    }
  }
}
