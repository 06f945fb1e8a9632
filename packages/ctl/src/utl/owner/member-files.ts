import { join } from "node:path";
import { type Found, mayWrite, type Owner, PathWalk } from "./path-walk.ts";

export interface MemberLocation {
  readonly dataDir: string;
  /** Undefined or empty without --wal-dir. */
  readonly walDir?: string | undefined;
}

export interface MemberFiles {
  /**
   * Undefined if the member is root's. A member that doesn't exist yet belongs to the owner of the
   * directory in which it will be created.
   */
  readonly owner: Owner | undefined;
  /** The paths that the owner needs and can't write, such as files that root once left there. */
  readonly unwritable: readonly string[];
  /** The descriptions of links that `PathWalk` finds unsafe. */
  readonly unsafeLinks: {
    /** These lie on the way to `member/`, engine.json or the WAL, and could feign another owner. */
    readonly leading: readonly string[];
    /** These lie among the member's files. */
    readonly inside: readonly string[];
  };
}

const STORE = /^db(-[0-9a-f]+)?$/;
/** What a start must open outside the store. People keep their own files in `member/` too. */
const NEEDED = /^(engine\.json|lock|db|wal|snap)$|\.(wal|snap)$/;

/** Looks at every file of a member, at any depth and behind safe links. */
export function surveyMember({ dataDir, walDir }: MemberLocation): MemberFiles {
  using walk = new PathWalk();
  const member = walk.find(join(dataDir, "member"));
  const engineFile = walk.child(member, "engine.json");
  const wal = walDir ? [walk.find(walDir)] : [];
  const leading = walk.unsafeLinks.splice(0);
  // A mount point often is root's.
  const existingWal = wal.filter(({ isMissing }) => member.isMissing && !isMissing);
  const owner = [...existingWal, member, engineFile].find(({ file }) => file.uid !== 0)?.file;
  walk.owner = owner;
  const needed = [member];
  const visit = (found: Found, needs: RegExp | undefined): void => {
    if (needs !== undefined) needed.push(found);
    for (const [name, entry] of below(walk, found, new Set())) {
      if (entry.file.isFile() && needs?.test(name)) needed.push(entry);
    }
  };
  if (wal[0] !== undefined && leading.length === 0) visit(wal[0], NEEDED);
  for (const [name, entry] of leading.length === 0 ? entriesOf(walk, member) : []) {
    const needs = STORE.test(name) ? /./ : NEEDED.test(name) ? NEEDED : undefined;
    // A link of the operator's may lead to a large directory that no command uses.
    if (needs !== undefined || entry.path === join(member.path, name)) visit(entry, needs);
  }
  const unwritable = needed.filter(({ file }) => owner && !mayWrite(owner, file));
  const unsafeLinks = { leading, inside: walk.unsafeLinks };
  return { owner, unwritable: unwritable.map(({ path }) => path), unsafeLinks };
}

type Entry = readonly [name: string, found: Found];

/** Yields everything below a directory, except behind unsafe links. */
function* below(walk: PathWalk, directory: Found, visited: Set<string>): Iterable<Entry> {
  if (directory.isMissing || visited.has(directory.path)) return;
  visited.add(directory.path);
  for (const entry of entriesOf(walk, directory)) {
    yield entry;
    yield* below(walk, entry[1], visited);
  }
}

/** Yields the entries of a directory, except unsafe links. */
function* entriesOf(walk: PathWalk, directory: Found): Iterable<Entry> {
  for (const name of walk.namesIn(directory)) {
    const { length } = walk.unsafeLinks;
    const found = walk.child(directory, name);
    if (walk.unsafeLinks.length === length) yield [name, found];
  }
}
