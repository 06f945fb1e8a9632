import { readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliDecompressSync } from "node:zlib";
import { scratchDirectory } from "../scratch-directory.ts";

/** scripts/record-control-plane.mjs makes both files. */
const SNAPSHOT = new URL("../../recording/control-plane.db.br", import.meta.url);
export const RECORDED_METRICS = fileURLToPath(
  new URL("../../recording/control-plane.metrics", import.meta.url),
);

/** Unpacks the recording of a Kubernetes control plane, as a snapshot file for `work`. */
export async function withRecording<T>(work: (path: string) => Promise<T>): Promise<T> {
  using directory = scratchDirectory(tmpdir());
  const path = join(directory.path, "control-plane.db");
  writeFileSync(path, brotliDecompressSync(readFileSync(SNAPSHOT)));
  return await work(path);
}
