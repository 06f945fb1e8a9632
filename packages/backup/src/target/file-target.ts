import { randomUUID } from "node:crypto";
import {
  link,
  lstat,
  readdir,
  readFile,
  rename,
  rmdir,
  stat,
  unlink,
  writeFile,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { assert, messageOf, Semaphore, shellWord, syncNames, systemCode } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { ListedObject, ListOptions, Target } from "./target.ts";
import { TargetError } from "./target-error.ts";

/** The folder for objects that are still being written. Listings leave it out. */
const PARTIAL = ".partial";
const PARTIAL_NAME = /^[0-9a-f-]{36}$/;
/** A partial file this old was left by a crash. */
const PARTIAL_AGE_MS_MAX = 24 * 3_600_000;
/** What `link` fails with on file systems without hard links, such as SMB and FUSE mounts. */
const NO_LINKS = ["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"];
/** The errors of `rmdir` for a folder that must stay, such as a link or a mount point. */
const STAYS = ["ENOTEMPTY", "EEXIST", "ENOENT", "ENOTDIR", "EBUSY"];
/** The errors of a network mount while its server is unreachable. */
const TRANSIENT = /^E(IO|STALE|AGAIN|INTR|BUSY|TIMEDOUT|NOTCONN|REMOTEIO|CONN\w+|HOST\w+|NET\w+)$/;
const HELD_BACKUP = "but held the cluster's backup";

/**
 * A directory, usually on another machine's disk. An object is a file that only its owner can read.
 * Symbolic links are followed.
 */
export class FileTarget implements Target {
  readonly url: string;
  readonly #root: string;
  /**
   * Allows one call at a time. A call to a hung network mount blocks one of libuv's few threads,
   * which the WAL needs too.
   */
  readonly #calls = new Semaphore("backup_files", 1, nodeClock);
  /**
   * Once the root has been seen, its absence means an unmounted volume. That is an error, rather
   * than an empty archive or a directory to create.
   */
  #hasSeenRoot = false;
  /** Once the root has been a mount point, it must stay one. Otherwise its volume was unmounted. */
  #hasSeenMount = false;
  /** A writer leaves folders in the root. One without any is the mount point of their volume. */
  #wasWritten = false;
  /** The deepest mount point that another member has reported, until this one has it too. */
  #expectedMount = "";
  #device: number | undefined;
  #hasSwept = false;
  /** The directory of the last object. Its path is known to be durable. */
  #lastDirectory: string | undefined;

  constructor({ url, directory }: { readonly url: string; readonly directory: string }) {
    this.url = url;
    this.#root = directory;
  }

  create(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<"created" | "exists"> {
    const path = this.#pathOf(name);
    return this.#call(`write ${name}`, signal, async () => {
      const partial = await this.#newPartial();
      try {
        return await this.#write(bytes, { partial, path });
      } catch (error) {
        if (systemCode(error) !== "EXDEV") throw error;
        // The object's folder is on another file system, so the temporary file must be there too.
        return this.#write(bytes, { partial: join(dirname(path), `.${randomUUID()}`), path });
      }
    });
  }

  read(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    const path = this.#pathOf(name);
    return this.#call(`read ${name}`, signal, async () => {
      await this.#findRoot();
      return (await unlessMissing(readFile(path))) ?? this.#absent(path);
    });
  }

  sizeOf(name: string, signal?: AbortSignal): Promise<number | undefined> {
    const path = this.#pathOf(name);
    return this.#call(`find ${name}`, signal, async () => {
      await this.#findRoot();
      return (await unlessMissing(stat(path)))?.size;
    });
  }

  async *list({ prefix, signal }: ListOptions): AsyncGenerator<ListedObject> {
    const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    const what = `list ${folder}`.trim();
    const directory = join(this.#root, folder.slice(0, -1));
    const entries = await this.#call(what, signal, async () => {
      await this.#findRoot();
      const found = await unlessMissing(readdir(directory, { withFileTypes: true }));
      return found ?? this.#absent(directory);
    });
    for (const entry of entries ?? []) {
      const name = folder + entry.name;
      if (!name.startsWith(prefix) || name === PARTIAL || name === "lost+found") continue;
      const path = join(this.#root, name);
      const found = entry.isDirectory()
        ? undefined
        : await this.#call(what, signal, () => unlessMissing(stat(path)));
      if (found?.isFile()) yield { name, sizeBytes: found.size };
      // A broken link is listed as a folder, so that only a reader who needs its content fails.
      else if (found?.isDirectory() ?? !entry.isFile()) yield { name: `${name}/`, sizeBytes: 0 };
    }
  }

  remove(name: string, signal?: AbortSignal): Promise<void> {
    const path = this.#pathOf(name);
    return this.#call(`remove ${name}`, signal, async () => {
      await this.#findRoot();
      await unlessMissing(unlink(path));
      for (let at = dirname(path); at !== this.#root && (await removeIfEmpty(at));) {
        at = dirname(at);
      }
    });
  }

  /** Returns a new file's modification time, which a file server sets by its own clock. */
  readClock(signal?: AbortSignal): Promise<number> {
    return this.#call("write a temporary file", signal, async () => {
      const partial = await this.#newPartial();
      try {
        await writeFile(partial, "", { mode: 0o600 });
        return Math.floor((await stat(partial)).mtimeMs);
      } finally {
        await unlessMissing(unlink(partial));
      }
    });
  }

  expectArchive(): void {
    this.#wasWritten = true;
  }

  mountPoint(signal?: AbortSignal): Promise<string> {
    return this.#call("find its volume", signal, () => mountPointOf(this.#root));
  }

  expectMount(mountPoint: string): void {
    if (mountPoint.length > this.#expectedMount.length) this.#expectedMount = mountPoint;
  }

  close(): void {}

  /** @returns an unused path for a temporary file */
  async #newPartial(): Promise<string> {
    await this.#findRoot();
    await nodeFileSystem.makeDirectory(join(this.#root, PARTIAL));
    this.#wasWritten = true;
    if (!this.#hasSwept) await this.#sweep();
    return join(this.#root, PARTIAL, randomUUID());
  }

  async #write(
    bytes: Uint8Array,
    { partial, path }: { readonly partial: string; readonly path: string },
  ): Promise<"created" | "exists"> {
    try {
      await nodeFileSystem.writeFile(partial, bytes);
      return await this.#publish(partial, path);
    } finally {
      await unlessMissing(unlink(partial));
    }
  }

  async #publish(partial: string, path: string): Promise<"created" | "exists"> {
    const directory = dirname(path);
    const isNew = (await unlessMissing(stat(directory))) === undefined;
    if (isNew) await nodeFileSystem.makeDirectory(directory);
    const result = await linkUnlessExists(partial, path);
    // The directory is synced even if the object existed: its writer may have crashed before
    // syncing.
    if (isNew || directory !== this.#lastDirectory) await syncNames(nodeFileSystem, directory);
    else await nodeFileSystem.syncDirectory(directory);
    this.#lastDirectory = directory;
    return result;
  }

  /**
   * Confirms that a path is absent. It throws if the path leads through a broken link, because what
   * lies behind that link is unknown.
   */
  async #absent(path: string): Promise<undefined> {
    for (let at = path; at.length >= this.#root.length; at = dirname(at)) {
      const found = await unlessMissing(lstat(at));
      if (found === undefined) continue;
      if (!found.isSymbolicLink() || (await unlessMissing(stat(at))) !== undefined) break;
      const message = `${at} is a broken link; mount or restore what it points to`;
      throw Object.assign(new Error(message), { code: "ENOLINK" });
    }
    return undefined;
  }

  async #findRoot(): Promise<void> {
    const root = await unlessMissing(stat(this.#root));
    if (this.#expectedMount !== "" && !(root !== undefined && (await this.#hasFolder()))) {
      if ((await mountPointOf(this.#root)).length < this.#expectedMount.length) {
        throw this.#noArchive(
          `not on the volume that another member has at ${this.#expectedMount}`,
        );
      }
    }
    this.#expectedMount = "";
    if (root === undefined) {
      if (this.#wasWritten) throw this.#noArchive(`gone, ${HELD_BACKUP}`);
      if (this.#hasSeenRoot) throw new Error("the directory is gone; mount or create it again");
      return;
    }
    this.#hasSeenRoot = true;
    if (this.#wasWritten && !(await this.#hasFolder())) {
      throw this.#noArchive(`without an archive, ${HELD_BACKUP}`);
    }
    if (root.dev === this.#device) return;
    // The kernel must resolve "..", so that a root that is a symbolic link is compared with the
    // parent of the link's target. `join` would only remove the last component of the path.
    const isMount = root.dev !== (await stat(`${this.#root}/..`)).dev;
    if (this.#hasSeenMount && !isMount) throw new Error("its volume is unmounted; mount it again");
    this.#hasSeenMount = isMount;
    this.#device = root.dev;
  }

  async #hasFolder(): Promise<boolean> {
    if ((await unlessMissing(stat(join(this.#root, PARTIAL)))) !== undefined) return true;
    return (await readdir(this.#root, { withFileTypes: true })).some((entry) => !entry.isFile());
  }

  #noArchive(state: string): Error {
    const remedy = `run mkdir -p ${shellWord(join(this.#root, PARTIAL))} as the member's user`;
    return new Error(
      `the directory is ${state}; mount its volume. To begin a new ` +
        `archive there instead, ${remedy}`,
    );
  }

  async #sweep(): Promise<void> {
    const directory = join(this.#root, PARTIAL);
    for (const name of (await readdir(directory)).filter((one) => PARTIAL_NAME.test(one))) {
      const found = await unlessMissing(stat(join(directory, name)));
      if (found === undefined || Date.now() - found.mtimeMs < PARTIAL_AGE_MS_MAX) continue;
      await unlessMissing(unlink(join(directory, name)));
    }
    this.#hasSwept = true;
  }

  #pathOf(name: string): string {
    const isPlain = name.split("/").every((segment) => !["", ".", ".."].includes(segment));
    assert(isPlain, "an object's name stays inside the target");
    return join(this.#root, name);
  }

  /**
   * Runs a job once no other runs. It rejects as soon as `signal` is aborted, but a job that has
   * begun keeps its slot until it ends.
   */
  #call<Result>(
    what: string,
    signal: AbortSignal | undefined,
    job: () => Promise<Result>,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const fail = (cause: unknown): void => {
        const message = `${this.url}: cannot ${what}: ${messageOf(cause)}`;
        // An error without a code comes from `#findRoot`, and a missing volume may come back.
        const isTransient = TRANSIENT.test(systemCode(cause) ?? "EAGAIN");
        reject(new TargetError(codeOf(what, cause), message, { cause, isTransient }));
      };
      const onAbort = (): void => {
        leaveQueue?.();
        reject(signal?.reason);
      };
      const run = (): void => {
        job()
          .then(resolve, fail)
          .finally(() => {
            signal?.removeEventListener("abort", onAbort);
            this.#calls.release();
          });
      };
      signal?.addEventListener("abort", onAbort, { once: true });
      const leaveQueue = this.#calls.tryAcquire() ? void run() : this.#calls.enqueue(run);
    });
  }
}

/** The highest directory of the path that is on the same device as its deepest existing one. */
async function mountPointOf(path: string): Promise<string> {
  let device: number | undefined;
  for (let at = path; ; at = dirname(at)) {
    device ??= (await unlessMissing(stat(at)))?.dev;
    if (at === dirname(at)) return at;
    if (device !== undefined && device !== (await stat(dirname(at))).dev) return at;
  }
}

function codeOf(what: string, error: unknown): TargetError["code"] {
  const code = systemCode(error) ?? "";
  if (["ENOSPC", "EDQUOT"].includes(code)) return "FULL";
  const isReading = /^(read|list)/.test(what);
  return isReading && ["EACCES", "ENOLINK"].includes(code) ? "UNREADABLE" : "UNAVAILABLE";
}

async function linkUnlessExists(from: string, to: string): Promise<"created" | "exists"> {
  try {
    await link(from, to);
  } catch (error) {
    const code = systemCode(error) ?? "";
    if (code === "EEXIST") return "exists";
    if (!NO_LINKS.includes(code)) throw error;
    if ((await unlessMissing(stat(to))) !== undefined) return "exists";
    await rename(from, to);
  }
  return "created";
}

async function removeIfEmpty(directory: string): Promise<boolean> {
  try {
    await rmdir(directory);
    return true;
  } catch (error) {
    if (STAYS.includes(systemCode(error) ?? "")) return false;
    throw error;
  }
}

async function unlessMissing<Result>(call: Promise<Result>): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (systemCode(error) === "ENOENT") return undefined;
    throw error;
  }
}
