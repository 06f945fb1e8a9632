import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliDecompressSync } from "node:zlib";

/** scripts/record-control-plane.mjs makes both files. */
const SNAPSHOT = new URL("../../recording/control-plane.db.br", import.meta.url);
export const RECORDED_METRICS = fileURLToPath(
  new URL("../../recording/control-plane.metrics", import.meta.url),
);

/** Unpacks the recording of a Kubernetes control plane, as a snapshot file for `work`. */
export async function withRecording<T>(work: (path: string) => Promise<T>): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-bench-recording-"));
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  process.once("exit", remove);
  try {
    const path = join(directory, "control-plane.db");
    writeFileSync(path, brotliDecompressSync(readFileSync(SNAPSHOT)));
    return await work(path);
  } finally {
    process.off("exit", remove);
    remove();
  }
}
