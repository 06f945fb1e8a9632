import * as fs from "node:fs";
import { join } from "node:path";
import type { DiskModel, Inode } from "./disk-model.js";

/**
 * What a crash loses. Each is a state that POSIX allows, as in ALICE (Pillai et al., OSDI 2014).
 * Bytes that were overwritten in place are never lost, since their old content is not known.
 *
 * - nothing: a kill.
 * - data: the appended bytes that were not synced.
 * - names: those, and all changes of a directory since its last sync.
 * - new names: the same, except that removals have reached the disk.
 * - dropped: the appended bytes whose sync failed.
 */
export type Loss = "nothing" | "data" | "names" | "new names" | "dropped";

/** How much of a file's preallocated space is searched for data that no traced call wrote. */
const PROBE_BYTES = 4_096;

/** Copies of a stopped process's store, as a crash at that moment could leave it. */
export class CrashImages {
  /** The files that, at some stop, were not as the trace has them. They may or may not be durable. */
  readonly unexplained = new Set<string>();
  readonly #model: DiskModel;
  /** The files are kept open, because a power cut may bring back a removed one. */
  readonly #held = new Map<Inode, number>();

  constructor(model: DiskModel) {
    this.#model = model;
  }

  /** Call this at each stop of the process. */
  holdFiles(): void {
    const now = this.#list("nothing");
    for (const [name, inode] of now) {
      if (inode.entries) continue;
      const path = join(this.#model.directory, name);
      const stat = fs.lstatSync(path, { throwIfNoEntry: false });
      if (stat?.isFile() && !this.#held.has(inode)) this.#held.set(inode, fs.openSync(path, "r"));
      const isSame =
        this.#isExplained(inode) && fs.fstatSync(this.#held.get(inode)!).ino === stat?.ino;
      if (!isSame) this.unexplained.add(name);
    }
    for (const name of this.#namesOnDisk()) if (!now.has(name)) this.unexplained.add(name);
  }

  /** How such an image differs from the store, in words; empty if it does not. */
  differences(loss: Loss): string[] {
    const [now, image] = [this.#list("nothing"), this.#list(loss)];
    return [...new Set([...now.keys(), ...image.keys()])].flatMap((name) => {
      const inode = image.get(name);
      if (inode === undefined) return `${name} is gone`;
      if (inode !== now.get(name)) return `the former ${name} is back`;
      const bytes = this.#lostRanges(inode, loss).reduce((sum, r) => sum + r.end - r.start, 0);
      return bytes > 0 ? `${name} lacks ${bytes} bytes` : [];
    });
  }

  /** @returns false if the trace does not explain the files well enough to make this image */
  write(loss: Loss, target: string): boolean {
    const { directory } = this.#model;
    if (loss === "nothing") {
      const filter = (path: string) => !fs.lstatSync(path).isSocket();
      fs.cpSync(directory, target, { recursive: true, verbatimSymlinks: true, filter });
      return true;
    }
    const now = this.#list("nothing");
    if (this.#namesOnDisk().some((name) => !now.has(name))) return false;
    fs.mkdirSync(target);
    for (const [name, inode] of this.#list(loss)) {
      const path = join(target, name);
      if (inode.entries) fs.mkdirSync(path);
      else if (!this.#held.has(inode)) return false;
      // An engine may shrink a file that it has removed, which no file system would bring back.
      else if (inode !== now.get(name) && !this.#isExplained(inode)) return false;
      else this.#copy(inode, path, loss);
    }
    return true;
  }

  close(): void {
    for (const fd of this.#held.values()) fs.closeSync(fd);
  }

  #copy(inode: Inode, path: string, loss: Loss): void {
    fs.copyFileSync(`/proc/self/fd/${this.#held.get(inode)}`, path);
    for (const { start, end } of this.#lostRanges(inode, loss)) {
      const fd = fs.openSync(path, "r+");
      if (loss !== "dropped" && end > inode.allocatedBytes) {
        fs.ftruncateSync(fd, start);
        fs.ftruncateSync(fd, Math.max(start, inode.allocatedBytes));
      } else fs.writeSync(fd, Buffer.alloc(end - start), 0, end - start, start);
      fs.closeSync(fd);
    }
  }

  #lostRanges(inode: Inode, loss: Loss): Inode["dropped"] {
    if (loss === "nothing" || !this.#isExplained(inode)) return [];
    // What a failed sync has dropped may have been written again through the map.
    if (loss === "dropped" && inode.isMapped) return [];
    const { dropped, syncedEnd, writtenEnd } = inode;
    return (loss === "dropped" ? dropped : [{ start: syncedEnd, end: writtenEnd }])
      .map(({ start, end }) => ({ start, end: Math.min(end, writtenEnd) }))
      .filter(({ start, end }) => start < end);
  }

  /** False if the file has another size than the trace gives it, or data after its last write. */
  #isExplained(inode: Inode): boolean {
    const fd = this.#held.get(inode);
    if (fd === undefined || fs.fstatSync(fd).size !== inode.sizeBytes) return false;
    const unwritten = Buffer.alloc(Math.min(inode.sizeBytes - inode.writtenEnd, PROBE_BYTES));
    fs.readSync(fd, unwritten, 0, unwritten.length, inode.writtenEnd);
    return unwritten.every((byte) => byte === 0);
  }

  #namesOnDisk(): string[] {
    const { directory } = this.#model;
    if (!fs.existsSync(directory)) return [];
    const found = fs.readdirSync(directory, { recursive: true, encoding: "utf8" });
    return found.filter((name) => !fs.lstatSync(join(directory, name)).isSocket());
  }

  /** The image's files and directories by their relative paths, each after its parent. */
  #list(loss: Loss, parent = this.#model.root, prefix = ""): Map<string, Inode> {
    const { entries = new Map<string, Inode>(), syncedEntries } = parent;
    const listed = new Map<string, Inode>();
    for (const [name, inode] of loss.endsWith("names") ? syncedEntries : entries) {
      // A rename is atomic: while its new name is lost, the file keeps the old one.
      const isRemoved = !entries.has(name) && !this.#hasNewName(parent, inode);
      if (loss === "new names" && isRemoved) continue;
      listed.set(prefix + name, inode);
      if (!inode.entries) continue;
      for (const entry of this.#list(loss, inode, `${prefix}${name}/`)) listed.set(...entry);
    }
    return listed;
  }

  #hasNewName(parent: Inode, inode: Inode): boolean {
    return [...(parent.entries?.values() ?? [])].includes(inode);
  }
}
