import * as fs from "node:fs";
import { join } from "node:path";
import type { DiskModel, Inode } from "./disk-model.ts";

/**
 * What a simulated crash loses. Each choice gives a state that POSIX allows, as in ALICE (Pillai et
 * al., OSDI 2014). A lost overwrite can't be simulated, because the trace doesn't have the old
 * bytes.
 *
 * - "nothing": the process is killed, and the files stay as they are.
 * - "data": a power cut loses the appended bytes that were not synced.
 * - "names": as "data", and each directory also reverts to the entries of its last sync.
 * - "new names": as "names", except that removed files stay removed.
 * - "dropped": only the appended bytes whose sync failed are lost.
 */
export type Loss = "nothing" | "data" | "names" | "new names" | "dropped";

/**
 * How many bytes after a file's last traced write are searched for writes that the trace missed.
 */
const PROBE_BYTES = 4_096;

/**
 * Makes crash images. An image is a copy of the store's directory as a crash at this moment could
 * leave it. The traced process must be stopped while an image is made.
 */
export class CrashImages {
  /**
   * The files that differed from the disk model at any time when the traced process was paused. The
   * trace missed changes to them, so it can't tell whether they are durable.
   */
  readonly unexplained = new Set<string>();
  readonly #model: DiskModel;
  /** A descriptor for each file seen so far, because a power cut may bring back a removed file. */
  readonly #held = new Map<Inode, number>();

  constructor(model: DiskModel) {
    this.#model = model;
  }

  /**
   * Opens the store's new files, and compares all files with the disk model. Call it each time the
   * traced process is paused.
   */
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

  /**
   * Describes how an image with this loss would differ from the store, one phrase for each file.
   */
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

  /**
   * Writes the image for `loss` into the new directory `target`.
   * @returns false if the image can't be made, because the trace missed changes to the files
   */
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
      // The engine may have truncated this file after removing it. No real crash would bring the
      // file back truncated, so such an image could fail a correct engine.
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

  /** The byte ranges of a file that this kind of crash loses. */
  #lostRanges(inode: Inode, loss: Loss): Inode["dropped"] {
    if (loss === "nothing" || !this.#isExplained(inode)) return [];
    // The engine may have rewritten the dropped bytes through its memory map, unseen by the trace.
    if (loss === "dropped" && inode.isMapped) return [];
    const { dropped, syncedEnd, writtenEnd } = inode;
    return (loss === "dropped" ? dropped : [{ start: syncedEnd, end: writtenEnd }])
      .map(({ start, end }) => ({ start, end: Math.min(end, writtenEnd) }))
      .filter(({ start, end }) => start < end);
  }

  /**
   * Whether the real file agrees with the disk model: it has the same size, and only zeros follow
   * its last traced write.
   */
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

  /** Lists the files and directories of an image by relative path, each after its parent. */
  #list(loss: Loss, parent = this.#model.root, prefix = ""): Map<string, Inode> {
    const { entries = new Map<string, Inode>(), syncedEntries } = parent;
    const listed = new Map<string, Inode>();
    for (const [name, inode] of loss.endsWith("names") ? syncedEntries : entries) {
      // A rename is atomic: if the crash loses the new name, the file keeps its old one.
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
