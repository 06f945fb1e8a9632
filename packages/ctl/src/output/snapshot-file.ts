// A snapshot's way into a file, with the errors of etcdctl.
import { type File, syncPath, writeGathered } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { CtlError } from "../cli/ctl-error.js";
import { systemText } from "./system-text.js";

/**
 * Writes `<path>.part`, and gives it its name once it is whole and on the disk. On failure it is removed.
 * @param pieces is called once that file is there, with its path
 * @throws CtlError "interrupted"; what the pieces throw
 */
export async function writeSnapshotFile(
  path: string,
  pieces: (partial: string) => AsyncIterable<Uint8Array>,
): Promise<void> {
  const partial = `${path}.part`;
  try {
    await writePartial(partial, pieces);
    await nodeFileSystem.rename(partial, path).catch((cause: unknown) => {
      const why = `rename ${partial} ${path}: ${systemText(cause)}`;
      throw new CtlError("interrupted", `could not rename ${partial} to ${path} (${why})`);
    });
    await syncPath(nodeFileSystem, path);
  } finally {
    await nodeFileSystem.remove(partial).catch(() => undefined);
  }
}

/** The snapshot would take the place of such a file. @throws CtlError "interrupted" */
export async function refuseSpecialFile(path: string): Promise<void> {
  if ((await nodeFileSystem.stat(path))?.isSpecial !== true) return;
  const text = `${path} is no file but a device, a pipe or a socket; name a file to create`;
  throw new CtlError("interrupted", text);
}

async function writePartial(
  partial: string,
  pieces: (partial: string) => AsyncIterable<Uint8Array>,
): Promise<void> {
  await nodeFileSystem.remove(partial).catch(() => undefined);
  const file = await nodeFileSystem.open(partial, "create").catch((cause: unknown) => {
    const why = `open ${partial}: ${systemText(cause)}`;
    throw new CtlError("interrupted", `could not open ${partial} (${why})`, { cause });
  });
  try {
    const write: File["write"] = (bytes, position) =>
      file.write(bytes, position).catch(refuse("write", `write ${partial}`));
    await writeGathered({ write }, pieces(partial));
    await file.sync().catch(refuse("fsync", `sync ${partial}`));
  } finally {
    await file.close();
  }
}

/** Makes a failure of the file's system call etcdctl's error. */
function refuse(action: string, call: string): (cause: unknown) => never {
  return (cause) => {
    const text = `could not ${action} snapshot: ${call}: ${systemText(cause)}`;
    throw new CtlError("interrupted", text, { cause });
  };
}
