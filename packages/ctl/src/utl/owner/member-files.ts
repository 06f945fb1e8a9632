import { readdirSync, type Stats } from "node:fs";
import { join } from "node:path";
import { systemCode } from "@kvorum/base";
import type { Io } from "../../cli/io.js";
import { consoleWarning } from "../console-line.js";
import { chownCommand, mayWrite, type Owner } from "./owner.js";
import { type Found, PathWalk } from "./path-walk.js";

export interface MemberLocation {
  readonly dataDir: string;
  /** Undefined or empty without --wal-dir. */
  readonly walDir?: string | undefined;
}

export interface MemberFiles {
  /** Undefined if the member is root's. Without a member, the user whose directory it will be. */
  readonly owner: Owner | undefined;
  /** The files and directories that the owner needs and can't write, as root once left them. */
  readonly lockedAway: readonly Stats[];
  /** As `PathWalk` describes them. */
  readonly unsafeLinks: {
    /** On the way to `member/` and its engine.json, so they could feign another owner. */
    readonly leading: readonly string[];
    /** Among the member's files. */
    readonly used: readonly string[];
    /** Under other names in `member/`, where people keep their own files too. */
    readonly stray: readonly string[];
  };
}

const STORE = /^db(-[0-9a-f]+)?$/;
/** What a start must open outside the store. */
const NEEDED = /^(engine\.json|lock|db|wal|snap)$|\.(wal|snap)$/;
/** The other names in `member/`; see `dataDirPaths`. */
const OPTIONAL = /^(checkpoint-|corrupt|unchecked|last-scrub|revision-times|backup-|repair)|\.tmp$/;

/** Looks at every file of a member, at any depth and behind safe links. */
export function surveyMember({ dataDir, walDir }: MemberLocation): MemberFiles {
  const walk = new PathWalk();
  try {
    const member = walk.find(join(dataDir, "member"));
    const engineFile = walk.child(member, "engine.json");
    const leading = walk.unsafeLinks.splice(0);
    const wal = walDir ? [walk.find(walDir)] : [];
    // A mount point often is root's.
    const existingWal = wal.filter(({ isMissing }) => member.isMissing && !isMissing);
    const owner = [...existingWal, member, engineFile].find(({ file }) => file.uid !== 0)?.file;
    walk.owner = owner;
    const needed = [member.file];
    const visit = (found: Found, needs: RegExp | undefined): void => {
      if (needs !== undefined) needed.push(found.file);
      for (const { name, file } of below(walk, found, new Set())) {
        if (file.isFile() && needs?.test(name)) needed.push(file);
      }
    };
    if (wal[0] !== undefined && walk.unsafeLinks.length === 0) visit(wal[0], NEEDED);
    const used = walk.unsafeLinks.splice(0);
    const stray: string[] = [];
    for (const name of leading.length === 0 ? walk.namesIn(member) : []) {
      const needs = STORE.test(name) ? /./ : NEEDED.test(name) ? NEEDED : undefined;
      const isUsed = needs !== undefined || OPTIONAL.test(name);
      const found = walk.child(member, name);
      const isInside = found.path === join(member.path, name);
      if (walk.unsafeLinks.length === 0 && (isUsed || isInside)) visit(found, needs);
      (isUsed ? used : stray).push(...walk.unsafeLinks.splice(0));
    }
    const lockedAway = needed.filter((file) => owner && !mayWrite(owner, file));
    return { owner, lockedAway, unsafeLinks: { leading, used, stray } };
  } finally {
    walk.close();
  }
}

/** Everything below a directory, except behind unsafe links. */
function* below(
  walk: PathWalk,
  directory: Found,
  visited: Set<string>,
): Iterable<{ readonly name: string; readonly file: Stats }> {
  if (directory.isMissing || visited.has(directory.path)) return;
  visited.add(directory.path);
  for (const name of walk.namesIn(directory)) {
    const { length } = walk.unsafeLinks;
    const found = walk.child(directory, name);
    if (walk.unsafeLinks.length > length) continue;
    yield { name, file: found.file };
    yield* below(walk, found, visited);
  }
}

/** The directories in which a member has files. Each may be a link or a mount. */
export function directoriesOf({ dataDir, walDir }: MemberLocation): string[] {
  const member = join(dataDir, "member");
  const stores = namesIn(member).filter((name) => STORE.test(name));
  const inside = ["snap", ...stores].map((name) => join(member, name));
  return [member, walDir || join(member, "wal"), ...inside];
}

/** Prints the command that lets the member start, if the caller has any of its files. */
export function warnOfCallersFiles(io: Io, owner: Owner, location: MemberLocation): void {
  if (!surveyMember(location).lockedAway.some(({ uid }) => uid === process.geteuid?.())) return;
  const { dataDir, walDir } = location;
  const command = chownCommand(owner, walDir ? [dataDir, walDir] : [dataDir]);
  consoleWarning(io, `some files belong to you, not to the directory's owner; run ${command}`);
}

/** What is wrong with a directory is reported by the command that uses it. */
function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return [];
  }
}
