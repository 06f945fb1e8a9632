import { randomUUID } from "node:crypto";
import { link, readdir, readFile, rename, rmdir, stat, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { assert, messageOf, Semaphore, syncNames, systemCode } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { ListedObject, ListOptions, Target } from "./target.js";
import { TargetError } from "./target-error.js";

/** Holds objects while they are written. It is not listed. */
const PARTIAL = ".partial";
const PARTIAL_NAME = /^[0-9a-f-]{36}$/;
/** A partial file this old was left by a crash. */
const PARTIAL_AGE_MS_MAX = 24 * 3_600_000;
/** What `link` fails with on file systems without hard links, such as SMB and FUSE mounts. */
const NO_LINKS = ["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"];

/** A directory, usually on another machine's disk. An object is a file that only its owner can read. */
export class FileTarget implements Target {
  readonly url: string;
  readonly #root: string;
  /**
   * One call at a time. A call to a hung network mount blocks one of libuv's threads, which the WAL
   * needs too.
   */
  readonly #calls = new Semaphore("backup_files", 1, nodeClock);
  /** Once true, a missing root is an unmounted volume: it is neither empty nor created again. */
  #hasSeenRoot = false;
  #hasSwept = false;
  /** Its path is known to be durable. */
  #lastDirectory: string | undefined;

  constructor({ url, directory }: { readonly url: string; readonly directory: string }) {
    this.url = url;
    this.#root = directory;
  }

  create(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<"created" | "exists"> {
    const path = this.#pathOf(name);
    return this.#call(`write ${name}`, signal, async () => {
      await this.#findRoot();
      await nodeFileSystem.makeDirectory(join(this.#root, PARTIAL));
      this.#hasSeenRoot = true;
      if (!this.#hasSwept) await this.#sweep();
      const partial = join(this.#root, PARTIAL, randomUUID());
      try {
        await nodeFileSystem.writeFile(partial, bytes);
        return await this.#publish(partial, path);
      } finally {
        await unlessMissing(unlink(partial));
      }
    });
  }

  read(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    const path = this.#pathOf(name);
    return this.#call(`read ${name}`, signal, async () => {
      await this.#findRoot();
      return unlessMissing(readFile(path));
    });
  }

  list(options: ListOptions): AsyncIterable<ListedObject> {
    const { prefix } = options;
    return this.#walk(prefix.slice(0, prefix.lastIndexOf("/") + 1), options);
  }

  remove(name: string, signal?: AbortSignal): Promise<void> {
    const path = this.#pathOf(name);
    return this.#call(`remove ${name}`, signal, async () => {
      await this.#findRoot();
      await unlessMissing(unlink(path));
      for (let at = dirname(path); at !== this.#root && (await removeIfEmpty(at)); ) {
        at = dirname(at);
      }
    });
  }

  close(): void {}

  async #publish(partial: string, path: string): Promise<"created" | "exists"> {
    const directory = dirname(path);
    const isNew = (await unlessMissing(stat(directory))) === undefined;
    if (isNew) await nodeFileSystem.makeDirectory(directory);
    const result = await linkUnlessExists(partial, path);
    // Also if it exists: its writer may have crashed before the sync.
    if (isNew || directory !== this.#lastDirectory) await syncNames(nodeFileSystem, directory);
    else await nodeFileSystem.syncDirectory(directory);
    this.#lastDirectory = directory;
    return result;
  }

  /** @param folder empty, or a name that ends with "/" */
  async *#walk(folder: string, options: ListOptions): AsyncGenerator<ListedObject> {
    const { prefix, after = "", signal } = options;
    const entries = await this.#call("list", signal, async () => {
      await this.#findRoot();
      return unlessMissing(readdir(join(this.#root, folder), { withFileTypes: true }));
    });
    // With its "/", a folder sorts where its objects do.
    const names = (entries ?? []).map((one) => folder + one.name + (one.isDirectory() ? "/" : ""));
    for (const name of names.sort()) {
      if (!name.startsWith(prefix) || name === `${PARTIAL}/` || name === "lost+found/") continue;
      if (name.endsWith("/")) {
        if (name > after || after.startsWith(name)) yield* this.#walk(name, options);
      } else if (name > after) {
        const path = join(this.#root, name);
        const found = await this.#call("list", signal, () => unlessMissing(stat(path)));
        if (found?.isFile()) yield { name, sizeBytes: found.size };
      }
    }
  }

  async #findRoot(): Promise<void> {
    if ((await unlessMissing(stat(this.#root))) !== undefined) this.#hasSeenRoot = true;
    else if (this.#hasSeenRoot) throw new Error("the directory is gone; mount or create it again");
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

  /** Rejects as soon as `signal` aborts. A job that has begun keeps its slot until it ends. */
  #call<Result>(
    what: string,
    signal: AbortSignal | undefined,
    job: () => Promise<Result>,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const fail = (cause: unknown): void => {
        const message = `${this.url}: cannot ${what}: ${messageOf(cause)}`;
        reject(new TargetError("UNAVAILABLE", message, { cause }));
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
    if (["ENOTEMPTY", "EEXIST", "ENOENT"].includes(systemCode(error) ?? "")) return false;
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
