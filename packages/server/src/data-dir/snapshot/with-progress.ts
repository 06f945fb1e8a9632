import { recordsIn } from "@kvorum/backends/recordstream";
import { type Clock, type ProgressFields, progressLines } from "@kvorum/base";

export interface StreamProgress {
  readonly clock: Clock;
  /** A record stream is compressed, so only the number of its records is known in advance. */
  readonly unit: "bytes" | "records";
  readonly total: number;
  readonly log: (fields: ProgressFields) => void;
}

/** Passes the chunks of a store on, and logs how far their consumer has come. */
export async function* withProgress(
  chunks: AsyncIterable<Buffer>,
  { clock, unit, total, log }: StreamProgress,
): AsyncGenerator<Buffer, void, undefined> {
  const onProgress = progressLines(clock, unit, log);
  let done = 0;
  for await (const chunk of chunks) {
    done += unit === "bytes" ? chunk.length : recordsIn(chunk);
    onProgress(done, total);
    yield chunk;
  }
}
