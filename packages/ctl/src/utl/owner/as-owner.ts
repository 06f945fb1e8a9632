// Lets root run a command on a stopped member's directory.
//
// The process takes the ids of the directory's owner. So every new file belongs to that user,
// whichever thread or library creates it and however the process ends. The kernel also checks every
// link, so the user can't lead the command to others' files. If the command can't run as that user,
// it is refused before it changes anything.
import { closeSync, constants, existsSync, openSync, realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { isEngineName } from "@kvorum/backends";
import { messageOf, shellWord, systemCode } from "@kvorum/base";
import { CtlError } from "../../cli/ctl-error.ts";
import type { Io } from "../../cli/io.ts";
import { consoleLine } from "../console-line.ts";
import { type MemberLocation, surveyMember } from "./member-files.ts";
import { type Owner, refuseLinks, refuseLinksTo } from "./path-walk.ts";

export interface OwnedMember extends MemberLocation {
  /** The values of --backend and the like. The command must be able to read their modules. */
  readonly backends: readonly string[];
  /** Other files that the command reads, such as a snapshot. */
  readonly inputs?: readonly string[];
}

/**
 * Every command that changes or locks a data directory does all of that inside `work`. The ids are
 * the whole process's, so nothing else may open files until `work` has settled. A caller other than
 * root keeps its ids.
 * @throws CtlError with the remedy, if root can't act as the owner or must not follow a link
 */
export async function asOwner<Result>(
  member: OwnedMember,
  work: () => Promise<Result>,
): Promise<Result> {
  if (process.geteuid?.() !== 0) return work();
  const { owner, unwritable, unsafeLinks } = surveyMember(member);
  refuseLinks(unsafeLinks.leading);
  if (owner === undefined) {
    refuseLinks(unsafeLinks.inside);
    return work();
  }
  if (unwritable.length > 0) {
    throw refusal(owner, `can't write ${unwritable[0]}`, `Run ${handOverCommand(owner, member)}`);
  }
  // A remedy must not tell root to give away the target of a user's link.
  member.inputs?.forEach(refuseLinksTo);
  const needs = pathsToRead(owner, member);
  const resume = takeIds(owner);
  try {
    const denied = needs.find(({ path }) => isDenied(path));
    if (denied !== undefined) throw refusal(owner, `can't read ${denied.path}`, denied.remedy);
    return await work();
  } finally {
    resume();
  }
}

/** Like `asOwner`. If the new member belongs to root, it also prints how to give it to a user. */
export async function restoreAsOwner<Result>(
  io: Io,
  member: OwnedMember,
  restore: () => Promise<Result>,
): Promise<Result> {
  const tops = outermost(directoriesOf(member).map(topmostMissing));
  return asOwner(member, async () => {
    const result = await restore();
    if (process.geteuid?.() === 0) {
      const command = `chown -R USER: ${tops.map(shellWord).join(" ")}`;
      const advice = `unless the member runs as root, run ${command}`;
      consoleLine(io, `the restored files belong to root; ${advice}`);
    }
    return result;
  });
}

function refusal({ uid }: Owner, problem: string, remedy: string): CtlError {
  const who = `root runs this command as the data directory's owner, user ${uid}`;
  return new CtlError("error", `${who}, who ${problem}. ${remedy}`);
}

function handOverCommand({ uid, gid }: Owner, member: MemberLocation): string {
  const directories = directoriesOf(member);
  // With a final slash, chown enters a directory that is given by a link.
  const words = directories.map((path) => shellWord(join(path, sep))).join(" ");
  const chown = `chown -R ${uid}:${gid} ${words}`;
  return directories.every(existsSync) ? chown : `mkdir -p ${words} && ${chown}`;
}

/** Lists what the command reads. Call it as root, who can see which paths exist. */
function pathsToRead({ uid, gid }: Owner, member: OwnedMember) {
  const withRemedy = (paths: readonly string[], remedy: (path: string) => string) =>
    paths.filter(existsSync).map((path) => ({ path, remedy: remedy(path) }));
  const existing = directoriesOf(member).map((path) =>
    existsSync(path) ? path : dirname(topmostMissing(path)),
  );
  const chown = `chown -R ${uid}:${gid}`;
  return [
    ...withRemedy(
      existing,
      (path) => `Run mount --bind ${shellWord(path)} /mnt, and use /mnt in its place`,
    ),
    ...withRemedy(
      member.inputs ?? [],
      (path) => `Run ${chown} ${shellWord(path)}, and keep it where that user can reach it`,
    ),
    ...withRemedy(programPaths(member), () => "Install it where that user can read it"),
  ];
}

/** Returns this program, and the places where an engine's module may be found. */
function programPaths({ backends }: OwnedMember): string[] {
  const packages = createRequire(resolve("package.json")).resolve.paths("any") ?? [];
  const modules = backends.flatMap((backend) => {
    const [name = ""] = backend.split("?", 1);
    if (name === "" || name === "etcd" || isEngineName(name)) return [];
    return [name, ...packages.map((directory) => resolve(directory, name))];
  });
  return [fileURLToPath(import.meta.url), ...modules];
}

/** Whether a permission is lacking. The command itself reports all other errors. */
function isDenied(path: string): boolean {
  try {
    // Some libraries resolve links and relative paths themselves. A pipe must not block.
    for (const each of [path, realpathSync(path)]) {
      closeSync(openSync(each, constants.O_RDONLY | constants.O_NONBLOCK));
    }
    return false;
  } catch (error) {
    const code = systemCode(error);
    if (code === undefined) throw error;
    return code === "EACCES" || code === "EPERM";
  }
}

/**
 * @returns a function that restores root's ids
 * @throws CtlError if root may not change its ids, as in some containers
 */
function takeIds({ uid, gid }: Owner): () => void {
  const [rootGid, rootGroups] = [process.getegid!(), process.getgroups!()];
  const undo: (() => void)[] = [];
  const resume = (): void => {
    for (const step of undo) step();
  };
  try {
    process.setgroups!([gid]);
    undo.unshift(() => process.setgroups!(rootGroups));
    process.setegid!(gid);
    undo.unshift(() => process.setegid!(rootGid));
    process.seteuid!(uid);
    undo.unshift(() => process.seteuid!(0));
    return resume;
  } catch (cause) {
    resume();
    const problem = `root can't become the data directory's owner, user ${uid}`;
    const remedy = `Run the command as that user: sudo -u '#${uid}' kvorumutl …`;
    throw new CtlError("error", `${problem} (${messageOf(cause)}). ${remedy}`, { cause });
  }
}

function directoriesOf({ dataDir, walDir }: MemberLocation): string[] {
  return walDir ? [dataDir, walDir] : [dataDir];
}

/** Returns the first directory that creating `path` makes, or `path` if its parent exists. */
function topmostMissing(path: string): string {
  const parent = dirname(resolve(path));
  return existsSync(parent) || parent === dirname(parent) ? path : topmostMissing(parent);
}

function outermost(paths: readonly string[]): string[] {
  const isWithin = (path: string, other: string) => resolve(path).startsWith(resolve(other) + sep);
  return [...new Set(paths)].filter((path) => !paths.some((other) => isWithin(path, other)));
}
