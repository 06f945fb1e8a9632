import { type Stats, statSync } from "node:fs";
import { shellWord, systemCode } from "@kvorum/base";

/** The user that a member runs as. */
export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** The owner of the first path that exists and isn't root's. A mount point often is root's. */
export function ownerOf(paths: readonly string[]): Owner | undefined {
  return paths.map(statIfVisible).find((found) => found !== undefined && found.uid !== 0);
}

/** Judges by the mode alone, without supplementary groups and ACLs. */
export function mayWrite({ uid, gid }: Owner, file: Stats): boolean {
  return file.uid === uid || (file.mode & (file.gid === gid ? 0o020 : 0o002)) !== 0;
}

/** @param owner undefined if it is unknown */
export function chownCommand(owner: Owner | undefined, paths: readonly string[]): string {
  const who = owner === undefined ? "USER:" : `${owner.uid}:${owner.gid}`;
  return `chown -R ${who} ${paths.map(shellWord).join(" ")}`;
}

/** Follows links. What is wrong with a path is reported by the command that uses it. */
export function statIfVisible(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return undefined;
  }
}
