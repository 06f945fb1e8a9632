import {
  closeSync,
  createWriteStream,
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  type Stats,
  writeSync,
} from "node:fs";
import { open, rm } from "node:fs/promises";
import { dirname, join, parse } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import type { Clock } from "@kvorum/base";
import { makeDirectorySync } from "@kvorum/base/node";
import type { LogRotation } from "../config/config.ts";
import type { LogSink } from "./log-sink.ts";

export interface RotatingFileOptions {
  readonly path: string;
  readonly rotation: LogRotation;
  readonly clock: Clock;
}

const FILE_MODE = 0o600;
const GROUP_RIGHTS = 0o070;
const STAMP = /^(\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3})$/;

/**
 * A log file that is renamed to "name-2026-11-22T06-31-24.701.ext" when the next line would make it
 * larger than `maxSizeBytes`; older ones are removed by count and age, and packed if asked for. The
 * names are those of lumberjack, which etcd uses, so its files are recognised and cleaned up too.
 */
export class RotatingFile implements LogSink {
  readonly #options: RotatingFileOptions;
  #descriptor: number;
  #sizeBytes: number;
  #packing = Promise.resolve();

  /**
   * Makes the directories above the file that are missing, as lumberjack does.
   * @throws when a directory or the file can't be created
   */
  constructor(options: RotatingFileOptions) {
    this.#options = options;
    this.#descriptor = openToAppend(options.path);
    this.#sizeBytes = fstatSync(this.#descriptor).size;
    try {
      // A quiet member may not rotate for months.
      this.#removeOld();
      const plain = listBackups(options.path).filter(({ file }) => !file.endsWith(".gz"));
      if (!options.rotation.compress) return;
      for (const { file } of plain) this.#pack(join(dirname(options.path), file));
    } catch (error) {
      // Files of somebody else, say: they stay, and are no reason not to start.
      if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    }
  }

  write(line: string): void {
    try {
      this.append(line);
    } catch {
      // The disk is full, say: the line is lost, the node goes on.
    }
  }

  /** Writes all of `lines` or nothing, so that a full disk leaves no half line. @throws why not */
  append(lines: string): void {
    const bytes = Buffer.from(lines, "utf8");
    const { maxSizeBytes } = this.#options.rotation;
    if (this.#sizeBytes > 0 && this.#sizeBytes + bytes.length > maxSizeBytes) this.#rotate();
    const descriptor = this.#descriptor;
    let written = 0;
    try {
      while (written < bytes.length) written += writeSync(descriptor, bytes, written);
    } catch (error) {
      if (written > 0) ftruncateSync(descriptor, fstatSync(descriptor).size - written);
      throw error;
    }
    this.#sizeBytes += written;
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  #rotate(): void {
    const { path, rotation, clock } = this.#options;
    const { dir, name, ext } = parse(path);
    const backup = join(dir, `${name}-${stamp(clock.wallMs(), rotation.localTime)}${ext}`);
    // The file may have been removed, or the last attempt may have stopped after this step.
    const isThere = existsSync(path);
    if (isThere) renameSync(path, backup);
    const old = this.#descriptor;
    this.#descriptor = openToAppend(path);
    this.#sizeBytes = 0;
    if (isThere) giveRights(this.#descriptor, fstatSync(old));
    closeSync(old);
    if (isThere && rotation.compress) this.#pack(backup);
    this.#removeOld();
  }

  /** One file at a time: the threads and descriptors are those of the store, too. */
  #pack(path: string): void {
    this.#packing = this.#packing.then(() => pack(path));
  }

  #removeOld(): void {
    const { path, rotation, clock } = this.#options;
    const { dir } = parse(path);
    const backups = listBackups(path);
    // One that is being packed has two files.
    const newestFirst = [...new Set(backups.map((backup) => backup.stamp))].reverse();
    const oldestKept =
      rotation.maxAgeMs > 0 ? stamp(clock.wallMs() - rotation.maxAgeMs, rotation.localTime) : "";
    const countKept = rotation.maxBackups > 0 ? rotation.maxBackups : newestFirst.length;
    const kept = newestFirst.slice(0, countKept).filter((each) => each >= oldestKept);
    for (const backup of backups) {
      if (!kept.includes(backup.stamp)) rmSync(join(dir, backup.file));
    }
  }
}

function openToAppend(path: string): number {
  makeDirectorySync(dirname(path), 0o755);
  return openSync(path, "a", FILE_MODE);
}

/**
 * Whoever may read the log, such as a log shipper through its group, may read the next file too.
 */
function giveRights(descriptor: number, { mode, uid, gid }: Stats): void {
  try {
    const own = fstatSync(descriptor);
    fchmodSync(descriptor, own.gid === gid ? mode : mode & ~GROUP_RIGHTS);
    if (own.uid === uid && own.gid === gid) return;
    fchownSync(descriptor, uid, gid);
    fchmodSync(descriptor, mode);
  } catch {
    // This user may not change the owner. A different group does not get the old group's rights.
  }
}

/** The rotated files of `path`, oldest first; packed ones too. */
function listBackups(path: string): { readonly file: string; readonly stamp: string }[] {
  const { dir, name, ext } = parse(path);
  const found: { readonly file: string; readonly stamp: string }[] = [];
  for (const file of readdirSync(dir === "" ? "." : dir)) {
    const plain = file.endsWith(".gz") ? file.slice(0, -".gz".length) : file;
    if (!plain.startsWith(`${name}-`) || !plain.endsWith(ext)) continue;
    const middle = plain.slice(name.length + 1, plain.length - ext.length);
    if (STAMP.test(middle)) found.push({ file, stamp: middle });
  }
  return found.sort((left, right) => (left.stamp < right.stamp ? -1 : 1));
}

/**
 * Runs off the event loop, which a hundred megabytes would block for seconds. On failure, such as a
 * full disk, no compressed file is left.
 */
async function pack(path: string): Promise<void> {
  const packed = `${path}.gz`;
  const source = await open(path).catch(() => undefined);
  // Too old meanwhile, or packed by another process.
  if (source === undefined) return;
  try {
    const rights = fstatSync(source.fd);
    const target = createWriteStream(packed, { mode: FILE_MODE });
    target.once("open", (descriptor) => giveRights(descriptor, rights));
    await pipeline(source.createReadStream(), createGzip(), target);
    await rm(path, { force: true });
  } catch {
    await rm(packed, { force: true }).catch(() => {});
  }
}

function stamp(wallMs: number, localTime: boolean): string {
  const offsetMs = localTime ? new Date(wallMs).getTimezoneOffset() * 60_000 : 0;
  return new Date(wallMs - offsetMs).toISOString().slice(0, -1).replaceAll(":", "-");
}
