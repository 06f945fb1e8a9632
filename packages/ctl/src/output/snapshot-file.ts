// Writes a snapshot to a file, with etcdctl's error messages.
import { cleanUpAfter, type File, syncPath, systemCode, writeGathered } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { CtlError } from "../cli/ctl-error.ts";
import { systemText } from "./system-text.ts";

/**
 * Writes `<path>.part` and renames it to `path` once it is complete and on disk. On failure it is
 * removed.
 * @param pieces is called with the path of that file, once it exists
 * @throws CtlError "interrupted", also while another process writes that file; what the pieces
 *   throw
 */
export async function writeSnapshotFile(
  path: string,
  pieces: (partial: string) => AsyncIterable<Uint8Array>,
): Promise<void> {
  const partial = `${path}.part`;
  const { file, release } = await createPartial(partial);
  let isOurs = true;
  try {
    try {
      await writePartial(file, pieces);
    } finally {
      isOurs = await isStillInPlace(file).finally(() => file.close());
    }
    if (!isOurs) {
      throw new CtlError("interrupted", `another process has replaced ${partial}: save again`);
    }
    await nodeFileSystem.rename(partial, path).catch((cause: unknown) => {
      const why = `rename ${partial} ${path}: ${systemText(cause)}`;
      throw new CtlError("interrupted", `could not rename ${partial} to ${path} (${why})`);
    });
  } catch (error) {
    throw isOurs ? await cleanUpAfter(error, () => nodeFileSystem.remove(partial)) : error;
  } finally {
    release();
  }
  await syncPath(nodeFileSystem, path);
}

/** Refuses a special file, which the snapshot would replace. @throws CtlError "interrupted" */
export async function refuseSpecialFile(path: string): Promise<void> {
  if ((await nodeFileSystem.stat(path))?.isSpecial !== true) return;
  const text = `${path} is no file but a device, a pipe or a socket; name a file to create`;
  throw new CtlError("interrupted", text);
}

/**
 * Replaces a leftover file, but not the file of a running save: that save would then rename ours.
 */
async function createPartial(partial: string): Promise<{ file: File; release: () => void }> {
  const { claimFile } = await import("@kvorum/backends");
  const claim = (): (() => void) => {
    const release = claimFile(partial);
    if (release !== undefined) return release;
    const text = `another process is saving to ${partial}: wait for its end, or name another file`;
    throw new CtlError("interrupted", text);
  };
  // What is wrong with the path is told below.
  if ((await nodeFileSystem.stat(partial).catch(() => undefined)) !== undefined) {
    const release = claim();
    await nodeFileSystem
      .remove(partial)
      .finally(release)
      .catch((cause: unknown) => {
        if (systemCode(cause) === "ENOENT") return;
        const why = `remove ${partial}: ${systemText(cause)}`;
        throw new CtlError("interrupted", `could not open ${partial} (${why})`, { cause });
      });
  }
  const file = await nodeFileSystem.open(partial, "create").catch((cause: unknown) => {
    const why = `open ${partial}: ${systemText(cause)}`;
    throw new CtlError("interrupted", `could not open ${partial} (${why})`, { cause });
  });
  try {
    return { file, release: claim() };
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function writePartial(
  file: File,
  pieces: (partial: string) => AsyncIterable<Uint8Array>,
): Promise<void> {
  const partial = file.path;
  const write: File["write"] = (bytes, position) =>
    file.write(bytes, position).catch(refuse("write", `write ${partial}`));
  await writeGathered({ write }, pieces(partial));
  await file.sync().catch(refuse("fsync", `sync ${partial}`));
}

/** The lock keeps out neither etcdctl nor a save that began in the same instant. */
async function isStillInPlace(file: File): Promise<boolean> {
  return (await nodeFileSystem.stat(file.path))?.sizeBytes === (await file.sizeBytes());
}

/** Makes a failure of the file's system call etcdctl's error. */
function refuse(action: string, call: string): (cause: unknown) => never {
  return (cause) => {
    const text = `could not ${action} snapshot: ${call}: ${systemText(cause)}`;
    throw new CtlError("interrupted", text, { cause });
  };
}
