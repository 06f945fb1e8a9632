import { access, constants, realpath, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve, sep } from "node:path";
import { nodeFileSystem } from "@kvorum/base/node";
import { badArguments, CtlError } from "../../cli/ctl-error.ts";
import { refuseSpecialFile } from "../../output/snapshot-file.ts";
import { systemText } from "../../output/system-text.ts";
import { mayWrite, refuseLinksTo } from "../owner/path-walk.ts";
import { requireDirectory } from "./archive-access.ts";

/** The flags' values; empty if not given. */
type Destinations = Readonly<Record<"output" | "data-dir" | "wal-dir" | "work-dir", string>>;

/**
 * Refuses the paths that would fail a restore only after the download and the replay.
 * @returns the directory in which to build the temporary store
 * @throws CtlError
 */
export async function checkDestinations(given: Destinations): Promise<string> {
  const { output } = given;
  const workDir = given["work-dir"] || (await beside(output || given["data-dir"]));
  for (const name of ["data-dir", "wal-dir"] as const) {
    if (given[name] === "") continue;
    refuseLinksTo(given[name]);
    const { path, existing } = await locate(given[name]);
    await requireWritable(existing, given[name]);
    const empty = `--${name} ${given[name]}, which must be empty`;
    if (output !== "" && overlaps(path, (await locate(output)).path)) {
      throw badArguments(`--output ${output} overlaps ${empty}: choose another path`);
    }
    if ((await locate(workDir)).path === path) {
      const remedy = `choose another --work-dir, or a --${name} below it, like ${join(workDir, "kvorum")}`;
      throw badArguments(`the temporary store would be built in ${empty}: ${remedy}`);
    }
  }
  if (output === "") return workDir;
  refuseLinksTo(dirname(output));
  await requireWritable(dirname(output), output);
  await refuseSpecialFile(output);
  if (output.endsWith(sep) || (await nodeFileSystem.stat(output))?.isDirectory) {
    throw badArguments(`--output ${output} is a directory: name a file, or use --data-dir`);
  }
  return workDir;
}

/** A data directory is often a mount in a directory that only root may write to. */
function beside(path: string): Promise<string> {
  const parent = dirname(resolve(path));
  return accessForWriting(parent).then(() => parent, tmpdir);
}

/** The path without links, and its longest part that exists. */
async function locate(given: string): Promise<{ path: string; existing: string }> {
  const absolute = resolve(given);
  // A path that can't be resolved for another reason fails the check of its parent, or its use.
  const path = await realpath(absolute).catch(() => undefined);
  if (path !== undefined) return { path, existing: path };
  const parent = await locate(dirname(absolute));
  return { path: join(parent.path, basename(absolute)), existing: parent.existing };
}

function overlaps(left: string, right: string): boolean {
  return (left + sep).startsWith(right + sep) || (right + sep).startsWith(left + sep);
}

async function requireWritable(directory: string, destination: string): Promise<void> {
  const prefix = `can't write ${destination}`;
  await requireDirectory(directory, prefix);
  await accessForWriting(directory).catch((cause: unknown) => {
    throw new CtlError("error", `${prefix}: ${systemText(cause)}`, { cause });
  });
}

/** `access` judges by the real ids, which stay root's while the command runs as the owner. */
async function accessForWriting(directory: string): Promise<void> {
  await access(directory, constants.W_OK);
  if (process.geteuid?.() === process.getuid?.()) return;
  const owner = { uid: process.geteuid!(), gid: process.getegid!() };
  if (mayWrite(owner, await stat(directory))) return;
  throw new Error(`the data directory's owner, user ${owner.uid}, may not write there`);
}
