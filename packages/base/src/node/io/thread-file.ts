import { Stats } from "node:fs";
import type { FileHandle } from "./blocking-calls.ts";
import type { IoThread } from "./io-thread.ts";
import type { IoThreads } from "./io-threads.ts";
import { SHARED_BYTES } from "./protocol.ts";

/** A descriptor whose calls run in the IO threads. It behaves like Node's `FileHandle`. */
export class ThreadFile implements FileHandle {
  readonly fd: number;
  readonly #threads: IoThreads;
  #pendingCount = 0;
  #onSettled: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(threads: IoThreads, fd: number) {
    this.#threads = threads;
    this.fd = fd;
  }

  write(bytes: Uint8Array, offset: number, length: number, position: number) {
    const isWhole = length === bytes.length;
    return this.writev([isWhole ? bytes : bytes.subarray(offset, offset + length)], position);
  }

  /** Writes all parts, with one system call for as many as fit into the shared memory. */
  writev(parts: readonly Uint8Array[], position: number) {
    return this.#run(async (thread) => {
      let bytesWritten = 0;
      let length = 0;
      const descriptor = this.fd;
      for (let part of parts) {
        while (length + part.length > SHARED_BYTES) {
          thread.bytes.set(part.subarray(0, SHARED_BYTES - length), length);
          part = part.subarray(SHARED_BYTES - length);
          await thread.write({
            descriptor,
            length: SHARED_BYTES,
            position: position + bytesWritten,
          });
          bytesWritten += SHARED_BYTES;
          length = 0;
        }
        thread.bytes.set(part, length);
        length += part.length;
      }
      await thread.write({ descriptor, length, position: position + bytesWritten });
      return { bytesWritten: bytesWritten + length };
    });
  }

  read(into: Uint8Array, offset: number, length: number, position: number) {
    return this.#run(async (thread) => {
      for (let bytesRead = 0; ;) {
        const args = [this.fd, Math.min(length - bytesRead, SHARED_BYTES), position + bytesRead];
        const count = (await thread.call({ module: "own", name: "read", args })) as number;
        into.set(thread.bytes.subarray(0, count), offset + bytesRead);
        bytesRead += count;
        if (count < SHARED_BYTES) return { bytesRead };
      }
    });
  }

  writeFile(bytes: Uint8Array): Promise<void> {
    return this.#call("writeFile", bytes);
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#call("ftruncate", sizeBytes);
  }

  sync(): Promise<void> {
    return this.#call("fsync");
  }

  datasync(): Promise<void> {
    return this.#call("fdatasync");
  }

  stat(): Promise<Stats> {
    return this.#call("fstat").then(asStats);
  }

  /** Waits for the calls in flight: after the close, their descriptor may name another file. */
  close(): Promise<void> {
    this.#closing ??= new Promise<void>((resolve) => {
      if (this.#pendingCount === 0) resolve();
      else this.#onSettled = resolve;
    }).then(async () => {
      const call = { module: "node:fs", name: "close", args: [this.fd] } as const;
      await this.#threads.run((thread) => thread.call(call));
    });
    return this.#closing;
  }

  #call(name: string, ...args: unknown[]): Promise<void> {
    const call = { module: "node:fs", name, args: [this.fd, ...args] } as const;
    return this.#run((thread) => thread.call(call)) as Promise<void>;
  }

  async #run<Result>(work: (thread: IoThread) => Promise<Result>): Promise<Result> {
    if (this.#closing !== undefined)
      throw Object.assign(new Error("file closed"), { code: "EBADF" });
    this.#pendingCount++;
    try {
      return await this.#threads.run(work);
    } finally {
      if (--this.#pendingCount === 0) this.#onSettled?.();
    }
  }
}

/** Gives the fields that a thread has sent their methods again. */
export function asStats(fields: unknown): Stats {
  return Object.setPrototypeOf(fields, Stats.prototype);
}
