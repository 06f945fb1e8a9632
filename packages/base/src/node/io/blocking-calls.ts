// The asynchronous functions of Node that a member waits for. They run in Node's thread pool, or in
// Kvorum's own threads during `useIoThreads`. Arguments and errors are Node's either way.
import type { BigIntStats, RmOptions, Stats, StatsFs } from "node:fs";
import promises from "node:fs/promises";
import { promisify } from "node:util";
import type { BrotliOptions, ZlibOptions, ZstdOptions } from "node:zlib";
import { asBuffer } from "../../bytes.ts";
import { HeldDirectories } from "../../fs/held-directories.ts";
import { loadFallocate } from "../native-calls.ts";
import type { IoThreads } from "./io-threads.ts";
import type { Call } from "./protocol.ts";
import { asStats, ThreadFile } from "./thread-file.ts";

/** The part of Node's `FileHandle` that both kinds of files have. */
export interface FileHandle {
  readonly fd: number;
  read(
    into: Uint8Array,
    offset: number,
    length: number,
    position: number,
  ): Promise<{ bytesRead: number }>;
  write(
    bytes: Uint8Array,
    offset: number,
    length: number,
    position: number,
  ): Promise<{ bytesWritten: number }>;
  writev(parts: readonly Uint8Array[], position: number): Promise<{ bytesWritten: number }>;
  writeFile(bytes: Uint8Array): Promise<void>;
  truncate(sizeBytes: number): Promise<void>;
  sync(): Promise<void>;
  datasync(): Promise<void>;
  stat(): Promise<Stats>;
  close(): Promise<void>;
}

/** The directories that this thread holds. The calls below respect them. */
export const heldDirectories = new HeldDirectories();

/** What tells one file from all others. */
export type Identity = Pick<BigIntStats, "dev" | "ino">;

let threads: IoThreads | undefined;

/** Only for `IoThreads`. */
export function routeCalls(to: IoThreads | undefined): void {
  threads = to;
}

/** Whether another program's calls may fill Node's thread pool. */
export function isPoolShared(): boolean {
  return threads !== undefined;
}

export function open(path: string, flags: string | number, mode?: number): Promise<FileHandle> {
  return heldCall<FileHandle>([path], async (at) => {
    const owner = threads;
    if (owner === undefined) return promises.open(at, flags, mode);
    return new ThreadFile(owner, await inThread("node:fs", "open", [at, flags, mode]));
  });
}

export const stat = (path: string): Promise<Stats> => fsCall("stat", path).then(asStats);
export const lstat = (path: string): Promise<Stats> => fsCall("lstat", path).then(asStats);
export const identityAt = (path: string): Promise<Identity> =>
  fsCall("stat", path, { bigint: true });
export const statfs = (path: string): Promise<StatsFs> => fsCall("statfs", path);
export const readdir = (path: string): Promise<string[]> => fsCall("readdir", path);
export const readFile = (path: string): Promise<Buffer> =>
  heldCall([path], (at) => fsCall<Uint8Array>("readFile", at)).then(asBuffer);
export const writeFile = (path: string, bytes: Uint8Array): Promise<void> =>
  heldCall([path], (at) => fsCall("writeFile", at, bytes));
export const mkdir = (path: string, options: { readonly mode: number }): Promise<void> =>
  heldCall([path], (at) => fsCall("mkdir", at, options));
export const link = (from: string, to: string): Promise<void> =>
  heldCall([from, to], (...both) => fsCall("link", ...both));
export const symlink = (target: string, to: string): Promise<void> =>
  heldCall([to], (at) => fsCall("symlink", target, at));
export const realpath = (path: string): Promise<string> =>
  threads === undefined ? promises.realpath(path) : inThread("own", "realpath", [path]);

export async function rm(path: string, options: RmOptions): Promise<void> {
  await heldDirectories.check(path);
  heldDirectories.vacate(path);
  return heldDirectories.within([path], (at) =>
    threads === undefined ? promises.rm(at, options) : inThread("own", "rm", [at, options]),
  );
}

export async function rename(from: string, to: string): Promise<void> {
  for (const path of [from, to]) await heldDirectories.check(path);
  for (const path of [from, to]) heldDirectories.vacate(path);
  return heldDirectories.within([from, to], (...both) => fsCall("rename", ...both));
}

/** Allocates a file's first `sizeBytes` on the disk. Resolves to false if the system can't. */
export async function fallocate({ fd }: FileHandle, sizeBytes: number): Promise<boolean> {
  if (threads !== undefined) return (await inThread("own", "fallocate", [fd, sizeBytes])) === 0;
  const allocate = loadFallocate();
  return allocate !== undefined && (await promisify(allocate.async)(fd, 0, 0, sizeBytes)) === 0;
}

/** Calls a function of `node:zlib`. */
export function zlibCall(
  name: "gzip" | "brotliDecompress" | "zstdDecompress",
  input: Uint8Array,
  options: ZlibOptions | BrotliOptions | ZstdOptions = {},
): Promise<Buffer> {
  if (threads !== undefined) {
    return inThread<Uint8Array>("node:zlib", name, [input, options]).then(asBuffer);
  }
  return promisify(Reflect.get(process.getBuiltinModule("node:zlib"), name as string))(
    input,
    options,
  );
}

/** Makes the call only if these paths still lead into the directories that are held. */
async function heldCall<Result>(
  paths: string[],
  call: (...paths: string[]) => Promise<Result>,
): Promise<Result> {
  for (const path of paths) await heldDirectories.check(path);
  return heldDirectories.within(paths, call);
}

function fsCall<Result>(name: string, ...args: unknown[]): Promise<Result> {
  if (threads === undefined) return Reflect.get(promises, name)(...args);
  return inThread("node:fs", name, args);
}

function inThread<Result>(module: Call["module"], name: string, args: unknown[]): Promise<Result> {
  return threads!.run((thread) => thread.call({ module, name, args })) as Promise<Result>;
}
