import { read } from "node:fs";
import { promisify } from "node:util";
import { nodeClock } from "@kvorum/base/node";
import { failure } from "./ctl-error.js";

const NEWLINE = 0x0a;
/** Between two tries at an input that somebody has made non-blocking. */
const RETRY_MS = 10;

/**
 * Reads exactly one line from standard input, including its end: the rest may be for the script's
 * next command. Returns an empty buffer at the end of the input.
 * @throws CtlError when it can't be read
 */
export async function takeLine(): Promise<Buffer> {
  const bytes: number[] = [];
  for (let byte = await takeByte(); byte !== undefined; byte = await takeByte()) {
    bytes.push(byte);
    if (byte === NEWLINE) break;
  }
  return Buffer.from(bytes);
}

async function takeByte(): Promise<number | undefined> {
  const buffer = Buffer.alloc(1);
  for (;;) {
    try {
      const { bytesRead } = await promisify(read)(0, buffer, 0, 1, null);
      return bytesRead === 0 ? undefined : buffer[0];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") {
        throw failure("error", error, "cannot read standard input");
      }
    }
    await new Promise<void>((resolve) => nodeClock.after(RETRY_MS, resolve));
  }
}
