import * as fs from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { type Call, pathOf, type Result, SYNC_CALLS, textOf, WRITE_CALLS } from "./strace.js";

/** A file or a directory. Times are counts of `DiskModel.now`. */
export class Inode {
  /** A directory's entries now, and at its last sync. */
  entries: Map<string, Inode> | undefined;
  syncedEntries = new Map<string, Inode>();
  syncedAt = 0;
  /** The size that `truncate` or `fallocate` gave it. */
  allocatedBytes = 0;
  /** Where the furthest write ends, now and at the last sync. What lies between was zeros. */
  writtenEnd = 0;
  syncedEnd = 0;
  /** What a sync failed to write. Linux marks such pages clean, so no later sync writes them. */
  dropped: { readonly start: number; readonly end: number }[] = [];
  writtenAt = 0;
  /** Writes through a memory map can't be seen, so all of such a file counts as written. */
  isMapped = false;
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
 * What of a store's directory is durable, according to the traced calls and POSIX: a file's data
 * once the file is synced, and its name once its directory is. In doubt, a change counts as durable.
 */
export class DiskModel {
  readonly directory: string;
  readonly root = new Inode({ isDirectory: true });
  /** Rises with each call. */
  now = 0;
  /** When the newest write was made that a sync has covered since. */
  syncedWriteAt = 0;
  /** When the last write was made, synced or not. */
  writtenAt = 0;
  /** The calls that changed or synced a file, such as "rename of merge.log". The reader clears it. */
  readonly changes = new Set<string>();
  readonly #inodes = new Set([this.root]);

  /** @param directory a real path. What it holds already counts as durable. */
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

  /** @returns what to call when it has ended */
  onCall(call: Call): (result: Result) => void {
    this.now++;
    const { name, args } = call;
    const path = pathOf(args[name.startsWith("mmap") ? 4 : 0] ?? "");
    // Now, because another thread may rename the file before the call ends.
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

  nameOf(path: string): string {
    return relative(this.directory, path) || "the directory";
  }

  find(path: string | undefined): Inode | undefined {
    if (path === undefined || !this.isInside(path)) return undefined;
    const names = path.slice(this.directory.length).split("/").slice(1);
    return names.reduce<Inode | undefined>((inode, name) => inode?.entries?.get(name), this.root);
  }

  /** @returns the path that the call changed */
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
      // A file that comes from outside the store has no writes here, so it shows as unexplained.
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
    // The flags of a duplicated descriptor are not known.
    if (descriptor === undefined ? hasSyncedDescriptor(inode) : IS_SYNCED.test(flags)) {
      inode.syncedEnd = Math.max(inode.syncedEnd, end);
      this.syncedWriteAt = this.now;
    } else inode.writtenAt = this.now;
  }

  #beginSyncCall(name: string, path: string | undefined): () => void {
    const inode = this.find(path);
    let covered = inode === undefined ? [] : [inode];
    if (name === "msync") covered = [...this.#inodes].filter(({ isMapped }) => isMapped);
    // A file of the store that is not known may be any of them, in the middle of a rename.
    if (name.startsWith("sync") || (path && !inode && this.isInside(path))) {
      covered = [...this.#inodes];
    }
    const finishers = covered.map((each) => this.#beginSync(each));
    return () => {
      for (const finish of finishers) finish();
    };
  }

  /** A sync covers only what was done before it began. */
  #beginSync(inode: Inode): () => void {
    const { writtenEnd } = inode;
    const writtenAt = inode.isMapped ? this.now : inode.writtenAt;
    const begunAt = this.now;
    const entries = new Map(inode.entries);
    return () => {
      inode.syncedEnd = Math.max(inode.syncedEnd, Math.min(writtenEnd, inode.writtenEnd));
      this.syncedWriteAt = Math.max(this.syncedWriteAt, writtenAt);
      // Two syncs may end in another order than they began.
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

/** The paths that a call names. A relative one starts at the descriptor before it, if any. */
function pathsOf(args: readonly string[]): string[] {
  return args.flatMap((arg, i) => {
    return arg.startsWith('"') ? [resolve(pathOf(args[i - 1] ?? "") ?? "", textOf(arg))] : [];
  });
}
