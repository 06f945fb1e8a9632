import type { File, FileSystem } from "@kvorum/base";

/** Where to put a spool file. It lasts for one stream, and grows at most to the database's size. */
export interface SpoolLocation {
  readonly fs: FileSystem;
  /** Replaced when something is left there; removed at the end. */
  readonly path: string;
}

/** An empty file at `path`, whatever was there. */
export async function createAnew(fs: FileSystem, path: string): Promise<File> {
  if ((await fs.stat(path)) !== undefined) await fs.remove(path);
  return fs.open(path, "create");
}
