// The thread that writes and rotates the audit file. Its descriptors are closed when it ends.
import { chmodSync, existsSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parentPort, workerData } from "node:worker_threads";
import { assert, messageOf } from "@kvorum/base";
import { makeDirectorySync, nodeClock } from "@kvorum/base/node";
import { RotatingFile } from "../../../shared/observe/rotating-file.ts";
import type { AuditFileOptions, AuditResponse } from "./audit-thread.ts";

const OTHERS_ACCESS = 0o007;
const OWNER_ONLY = 0o600;
const DIRECTORY_MODE = 0o700;

const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const { path: given, rotation } = workerData as AuditFileOptions;
/** Rotation must rename the file, not a link to it. */
const path = existsSync(given) ? realpathSync(given) : resolve(given);
let file: RotatingFile | undefined;
let inode: number | undefined;

port.postMessage(responseOf(open));
port.on("message", (lines: string) => port.postMessage(responseOf(() => append(lines))));

function open(): RotatingFile {
  file?.close();
  file = undefined;
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isFile() === false) throw new Error("it is not a regular file");
  // The lines name keys. Access for a group alone is deliberate, and stays.
  if (found !== undefined && (found.mode & OTHERS_ACCESS) !== 0) chmodSync(path, OWNER_ONLY);
  // The missing directory may be the data directory, which must be private.
  makeDirectorySync(dirname(path), DIRECTORY_MODE);
  file = new RotatingFile({ path, rotation, clock: nodeClock });
  inode = inodeNow();
  return file;
}

/** Reopens a file that was deleted or moved, by logrotate for example. */
function append(lines: string): void {
  (file !== undefined && inodeNow() === inode ? file : open()).append(lines);
  inode = inodeNow();
}

function inodeNow(): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.ino;
}

function responseOf(work: () => unknown): AuditResponse {
  try {
    work();
    return { kind: "ok" };
  } catch (error) {
    return { kind: "error", error: messageOf(error) };
  }
}
