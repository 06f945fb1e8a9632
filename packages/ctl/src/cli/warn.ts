import type { Io } from "./io.ts";

/** Warns about input that is read as it stands, but that may be a mistake. */
export function warn(io: Io, text: string): void {
  io.stderr.write(`Warning: ${text}\n`);
}
