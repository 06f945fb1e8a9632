import * as fs from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { type Call, pathOf, type Result, SYNC_CALLS, textOf, WRITE_CALLS } from "./strace.ts";

/** The model of one file or directory. Fields that end in `At` are values of `DiskModel.now`. */
export class Inode {
  /**
   * A directory's current entries; undefined for a file. `syncedEntries` are those that its last
   * sync made durable.
   */
  entries: Map<string, Inode> | undefined;
  syncedEntries = new Map<string, Inode>();
  syncedAt = 0;
  /** The file's size as set by `truncate` or `fallocate`. */
  allocatedBytes = 0;
  /**
   * The offset at which the furthest write ends. `syncedEnd` is that offset as of the last sync.
   * The bytes between the two were appended since then, so a power cut may lose them.
   */
  writtenEnd = 0;
  syncedEnd = 0;
  /**
   * The byte ranges that a failed sync did not write. Linux marks their pages clean, so no later
   * sync writes them.
   */
  dropped: { readonly start: number; readonly end: number }[] = [];
  writtenAt = 0;
  /**
   * Whether the file has a writable memory map. strace can't see writes through a map, so the whole
   * file then counts as written.
   */
  isMapped = false;
  /** The flags and the file offset of each descriptor that was opened on this file. */
  readonly descriptors = new Map<number, { readonly flags: string; offset: number }>();

  constructor({ isDirectory }: { readonly isDirectory: boolean }) {
    if (isDirectory) this.entries = new Map();
  }

  get sizeBytes(): number {
    return Math.max(this.allocatedBytes, this.writtenEnd);
  }
}

const IS_SYNC = new RegExp(`^(${SYNC_CALLS}|sync(fs)?)$`);
const IS_WRITE = new RegExp(`^(${WRITE_CALLS})$`);

/**
 * Follows the traced system calls, and tracks which parts of a store's directory are durable.
 *
 * The rules are those of POSIX. A file's data is durable once the file is synced. Its name is
 * durable once its directory is synced. Where the trace leaves doubt, a change counts as durable,
 * so that a correct engine never fails.
 */
export class DiskModel {
  readonly directory: string;
  readonly root = new Inode({ isDirectory: true });
  /** A logical clock. It advances when a call begins, and when it ends. */
  now = 0;
  /** The time of the newest write that is durable. */
  syncedWriteAt = 0;
  /** The time of the newest write, durable or not. */
  writtenAt = 0;
  /**
   * The calls that changed or synced a file, such as "rename of merge.log". `TracedWriter` clears
   * the set each time the traced process is paused.
   */
  readonly changes = new Set<string>();
  readonly #inodes = new Set([this.root]);

  /**
   * @param directory an absolute path without symbolic links. Files that exist already count as
   *   durable.
   */
  constructor(directory: string) {
    this.directory = directory;
    if (!fs.existsSync(directory)) return;
    for (const name of fs.readdirSync(directory, { recursive: true, encoding: "utf8" }).sort()) {
      const stat = fs.lstatSync(join(directory, name));
      const inode = new Inode({ isDirectory: stat.isDirectory() });
      if (stat.isFile()) inode.writtenEnd = stat.size;
      this.#link(join(directory, name), inode);
    }
    for (const inode of this.#inodes) this.#beginSync(inode)();
  }

  /**
   * Records the start of a system call.
   * @returns a function to call with the call's result
   */
  onCall(call: Call): (result: Result) => void {
    this.now++;
    const { name, args } = call;
    const path = pathOf(args[name.startsWith("mmap") ? 4 : 0] ?? "");
    // The file is looked up now, because another thread may rename it before the call ends.
    const inode = this.find(path);
    const finishSync = IS_SYNC.test(name) ? this.#beginSyncCall(name, path) : undefined;
    const writtenEnd = inode?.writtenEnd ?? 0;
    return (result) => {
      this.now++;
      if (result.isInjected) inode?.dropped.push({ start: inode.syncedEnd, end: writtenEnd });
      if (result.value < 0) return;
      finishSync?.();
      const changed = finishSync ? path : this.#apply(call, result, inode);
      if (inode?.isMapped) inode.writtenEnd = inode.sizeBytes;
      if (changed === undefined || !this.isInside(changed)) return;
      const verb = IS_WRITE.test(name) ? "write" : name.replace(/(at2?|64)$/, "");
      this.changes.add(`${finishSync ? "sync" : verb} of ${this.nameOf(changed)}`);
    };
  }

  isInside(path: string): boolean {
    return `${path}/`.startsWith(`${this.directory}/`);
  }

  /** A path relative to the store's directory, for messages. */
  nameOf(path: string): string {
    return relative(this.directory, path) || "the directory";
  }

  find(path: string | undefined): Inode | undefined {
    if (path === undefined || !this.isInside(path)) return undefined;
    const names = path.slice(this.directory.length).split("/").slice(1);
    return names.reduce<Inode | undefined>((inode, name) => inode?.entries?.get(name), this.root);
  }

  /**
   * Applies a successful call other than a sync to the model.
   * @returns the path that the call changed, if any
   */
  #apply({ name, args }: Call, result: Result, inode: Inode | undefined): string | undefined {
    const [from, to] = pathsOf(args);
    if (/^(open|creat)/.test(name)) {
      return this.#open(name === "creat" ? "O_CREAT|O_TRUNC" : args.join(), result);
    }
    if (from !== undefined && /^(rename|link|unlink|rmdir|mkdir|truncate)/.test(name)) {
      const named = this.find(from);
      if (/^(rename|unlink|rmdir)/.test(name)) this.#unlink(from);
      if (name.startsWith("mkdir")) this.#link(from, new Inode({ isDirectory: true }));
      if (name.startsWith("truncate") && named) truncate(named, Number(args[1]));
      // A file that is moved in from outside the store has no traced writes. `CrashImages` will
      // report it as unexplained.
      if (to !== undefined) this.#link(to, named ?? new Inode({ isDirectory: false }));
      return from;
    }
    if (inode === undefined) return undefined;
    const descriptor = inode.descriptors.get(Number.parseInt(args[0]!, 10));
    if (IS_WRITE.test(name)) this.#write(inode, { name, args }, result.value);
    else if (name.startsWith("ftruncate")) truncate(inode, Number(args[1]));
    else if (name === "fallocate" && args[1] === "0") {
      inode.allocatedBytes = Math.max(inode.allocatedBytes, Number(args[2]) + Number(args[3]));
    } else {
      if (name === "lseek" && descriptor) descriptor.offset = result.value;
      inode.isMapped ||= name.startsWith("mmap") && /PROT_WRITE.*MAP_SHARED/.test(args.join());
      return undefined;
    }
    return pathOf(args[0]!);
  }

  #open(flags: string, { path, value: fd }: Result): string | undefined {
    const isNew = path !== undefined && flags.includes("O_CREAT") && !this.find(path);
    if (isNew) this.#link(path, new Inode({ isDirectory: false }));
    const inode = this.find(path);
    inode?.descriptors.set(fd, { flags, offset: 0 });
    if (inode && flags.includes("O_TRUNC")) truncate(inode, 0);
    return isNew || flags.includes("O_TRUNC") ? path : undefined;
  }

  #write(inode: Inode, { name, args }: Omit<Call, "thread">, bytes: number): void {
    const descriptor = inode.descriptors.get(Number.parseInt(args[0]!, 10));
    const flags = `${descriptor?.flags} ${name === "pwritev2" ? args.at(-1) : ""}`;
    const given = name.startsWith("p") ? Number(args.at(name === "pwritev2" ? -2 : -1)) : -1;
    let start = given >= 0 ? given : (descriptor?.offset ?? 0);
    if (flags.includes("O_APPEND")) start = inode.sizeBytes;
    const end = start + bytes;
    if (given < 0 && descriptor) descriptor.offset = end;
    inode.writtenEnd = Math.max(inode.writtenEnd, end);
    inode.dropped = inode.dropped.filter((range) => range.end <= start || range.start >= end);
    this.writtenAt = this.now;
    // A write through O_SYNC or O_DSYNC is durable at once. The flags of a duplicated descriptor
    // are not traced, so it counts as synchronous if any descriptor of the file is.
    if (descriptor === undefined ? hasSyncedDescriptor(inode) : IS_SYNCED.test(flags)) {
      inode.syncedEnd = Math.max(inode.syncedEnd, end);
      this.syncedWriteAt = this.now;
    } else inode.writtenAt = this.now;
  }

  #beginSyncCall(name: string, path: string | undefined): () => void {
    const inode = this.find(path);
    let covered = inode === undefined ? [] : [inode];
    if (name === "msync") covered = [...this.#inodes].filter(({ isMapped }) => isMapped);
    // sync and syncfs cover all files. So does the sync of a store file that the model doesn't
    // know: a rename may be in flight, so it could be any of them.
    if (name.startsWith("sync") || (path && !inode && this.isInside(path))) {
      covered = [...this.#inodes];
    }
    const finishers = covered.map((each) => this.#beginSync(each));
    return () => {
      for (const finish of finishers) finish();
    };
  }

  /**
   * Records the start of a sync, which covers only the changes made before it began.
   * @returns a function to call if the sync succeeds
   */
  #beginSync(inode: Inode): () => void {
    const { writtenEnd } = inode;
    const writtenAt = inode.isMapped ? this.now : inode.writtenAt;
    const begunAt = this.now;
    const entries = new Map(inode.entries);
    return () => {
      inode.syncedEnd = Math.max(inode.syncedEnd, Math.min(writtenEnd, inode.writtenEnd));
      this.syncedWriteAt = Math.max(this.syncedWriteAt, writtenAt);
      // Two syncs may end out of order. The older one must not undo the newer one.
      if (begunAt < inode.syncedAt) return;
      inode.syncedAt = begunAt;
      inode.syncedEntries = entries;
    };
  }

  #link(path: string, inode: Inode): void {
    this.#inodes.add(inode);
    this.find(dirname(path))?.entries?.set(basename(path), inode);
  }

  #unlink(path: string): void {
    this.find(dirname(path))?.entries?.delete(basename(path));
  }
}

const IS_SYNCED = /(O|RWF)_D?SYNC/;

function hasSyncedDescriptor({ descriptors }: Inode): boolean {
  return [...descriptors.values()].some(({ flags }) => IS_SYNCED.test(flags));
}

function truncate(inode: Inode, bytes: number): void {
  inode.allocatedBytes = bytes;
  inode.writtenEnd = Math.min(inode.writtenEnd, bytes);
  inode.syncedEnd = Math.min(inode.syncedEnd, bytes);
  inode.dropped = inode.dropped.filter(({ start }) => start < bytes);
}

/**
 * The paths among a call's arguments. A relative path is resolved against the directory descriptor
 * that precedes it, as in openat.
 */
function pathsOf(args: readonly string[]): string[] {
  return args.flatMap((arg, i) => {
    return arg.startsWith('"') ? [resolve(pathOf(args[i - 1] ?? "") ?? "", textOf(arg))] : [];
  });
}
