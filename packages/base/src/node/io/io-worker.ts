// The script of an IO thread. It never returns to its event loop.
import {
  lstatSync,
  type RmOptions,
  readdirSync,
  readSync,
  realpathSync,
  rmdirSync,
  rmSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { sep } from "node:path";
import { receiveMessageOnPort, workerData } from "node:worker_threads";
import { systemCode } from "../../system-code.ts";
import { loadFallocate } from "../native-calls.ts";
import { type Call, detached, type IoThreadData, type Outcome, State } from "./protocol.ts";

const { port, state, write, bytes } = workerData as IoThreadData;

const OWN = {
  readSync: (descriptor: number, length: number, position: number) =>
    readSync(descriptor, bytes, 0, length, position),
  // The plain one is written in JavaScript, and differs from that of `node:fs/promises`.
  realpathSync: realpathSync.native,
  rmSync: removeSync,
  fallocateSync: (descriptor: number, sizeBytes: number) =>
    loadFallocate()?.(descriptor, 0, 0, sizeBytes),
};

function writeAll(): void {
  const [descriptor, length, position] = [write[0]!, write[1]!, write[2]!];
  // A short write is legal (a signal, a nearly full disk), and the next one then gives the error.
  for (let done = 0; done < length;) {
    done += writeSync(descriptor, bytes, done, length - done, position + done);
  }
}

function call({ module, name, args }: Call): void {
  const functions = module === "own" ? OWN : process.getBuiltinModule(module);
  const transfer: ArrayBuffer[] = [];
  const result = detached(Reflect.get(functions, `${name}Sync`)(...args), transfer);
  port.postMessage({ result } satisfies Outcome, transfer);
}

for (;;) {
  Atomics.store(state, 0, State.Idle);
  Atomics.notify(state, 0);
  // The notification of a request may arrive only after that request is done.
  while (Atomics.load(state, 0) === State.Idle) Atomics.wait(state, 0, State.Idle);
  try {
    if (Atomics.load(state, 0) === State.Write) writeAll();
    else call(receiveMessageOnPort(port)!.message);
  } catch (thrown) {
    const error = thrown as Error;
    port.postMessage({ error: { ...error, message: error.message } } satisfies Outcome);
  }
}

/**
 * The synchronous twin of `rm` in `node:fs/promises`, whose errors have the system's code. Node's
 * own `rmSync` knows only four codes, and reports EROFS, EIO or EBUSY as an unknown error.
 */
function removeSync(path: string | Buffer, { recursive, force }: RmOptions): void {
  try {
    if (!lstatSync(path).isDirectory()) unlinkSync(path);
    // This call only throws Node's error for a directory.
    else if (!recursive) rmSync(path);
    else {
      for (const name of readdirSync(path, "buffer")) {
        const child = Buffer.concat([Buffer.from(path), Buffer.from(sep), name]);
        removeSync(child, { recursive, force: true });
      }
      rmdirSync(path);
    }
  } catch (error) {
    if (!force || systemCode(error) !== "ENOENT") throw error;
  }
}
