import type { FileSystem } from "./file-system.ts";

/** Replaces a file atomically. The new content is durable once the caller syncs the directory. */
export async function replaceFile(fs: FileSystem, path: string, bytes: Uint8Array): Promise<void> {
  await fs.writeFile(`${path}.tmp`, bytes);
  await fs.rename(`${path}.tmp`, path);
}

export async function removeIfPresent(
  fs: FileSystem,
  path: string,
  options?: { readonly recursive: boolean },
): Promise<void> {
  if ((await fs.stat(path)) !== undefined) await fs.remove(path, options);
}
