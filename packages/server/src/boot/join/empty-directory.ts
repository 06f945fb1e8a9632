import { join } from "node:path";
import { type Clock, type FileSystem, pause, systemCode } from "@kvorum/base";
import type { DataDir } from "../../data-dir/data-dir.ts";
import { MEMBER_FILES } from "../../data-dir/data-dir-paths.ts";
import { StartAgain } from "../../shared/start-error.ts";

/** Files that have not changed for this long are not being copied any more. */
const SETTLED_MS = 2_000;

/** The member itself writes these while it waits. */
const OWN_FILES = [MEMBER_FILES.snap, MEMBER_FILES.joining];

/** The directories of a member that waits. Its data may yet be mounted, moved or copied there. */
export class EmptyDirectory {
  readonly #fs: FileSystem;
  readonly #dataDir: DataDir;
  readonly #files: string;

  /** The engine must be closed. */
  static async of(fs: FileSystem, dataDir: DataDir): Promise<EmptyDirectory> {
    return new EmptyDirectory(fs, dataDir, await describe(fs, dataDir));
  }

  private constructor(fs: FileSystem, dataDir: DataDir, files: string) {
    this.#fs = fs;
    this.#dataDir = dataDir;
    this.#files = files;
  }

  /** @throws StartAgain */
  async check(): Promise<void> {
    const files = await describe(this.#fs, this.#dataDir);
    if (files === this.#files && (await this.#dataDir.displaced()) === undefined) return;
    throw new StartAgain(`the files of ${this.#dataDir.path} have changed, and may be data`);
  }

  /** Resolves when the files have stopped changing. A start would cut off a half-copied WAL. */
  async settled(clock: Clock, signal: AbortSignal | undefined): Promise<void> {
    for (let before: string | undefined; ; await pause(clock, SETTLED_MS, signal)) {
      const files = await describe(this.#fs, this.#dataDir);
      if (files === before) return;
      before = files;
    }
  }
}

/** The name, size and time of each file of the store and the WAL. */
async function describe(fs: FileSystem, dataDir: DataDir): Promise<string> {
  const lines: string[] = [];
  const visit = async (path: string): Promise<void> => {
    const found = await fs.stat(path);
    if (found === undefined) return;
    if (!found.isDirectory) lines.push(`${path} ${found.sizeBytes} ${found.modifiedMs}`);
    for (const name of found.isDirectory ? await fs.list(path).catch(unlisted) : []) {
      const isOwn = OWN_FILES.some((own) => name.startsWith(own));
      if (!isOwn || path !== dataDir.memberDirectory) await visit(join(path, name));
    }
  };
  await visit(dataDir.memberDirectory);
  await visit(dataDir.walDirectory);
  return lines.join("\n");
}

/** A directory may just have gone, and only root can list a volume's lost+found. */
function unlisted(error: unknown): string[] {
  if (["ENOENT", "EACCES"].includes(systemCode(error) ?? "")) return [];
  throw error;
}
