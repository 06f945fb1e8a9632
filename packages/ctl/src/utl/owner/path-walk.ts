// Resolves paths as the kernel does, one name at a time, and notes each link that a user other than
// root controls and that leads to something this user can't write.
//
// That user may rename files meanwhile. So a directory is opened before it is judged, and its names
// are looked up through the descriptor: no link can be followed without being seen.
import * as fs from "node:fs";
import { isAbsolute, join, resolve } from "node:path";
import { shellWord, systemCode } from "@kvorum/base";
import { CtlError } from "../../cli/ctl-error.ts";

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW } = fs.constants;

/** Links that one path may pass. Source: MAXSYMLINKS in Linux. */
const LINKS_MAX = 40;

/** The user that a member runs as. */
export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** A file or directory that a path leads to. */
export interface Found {
  /** Without symbolic links. */
  readonly path: string;
  readonly file: fs.Stats;
  /** A path that stays with a directory even if it is replaced, where the system has one. */
  readonly pinned: string;
  /** The path leads nowhere, and this is the last thing on its way. */
  readonly isMissing?: true;
}

/** Close it after use: it holds a descriptor for each directory that it has passed. */
export class PathWalk {
  /** One description for each unsafe link passed so far. */
  readonly unsafeLinks: string[] = [];
  /** Also controls the links in root's directories that it may write. */
  owner: Owner | undefined;
  readonly #descriptors: number[] = [];

  /** @throws the system's error if a directory is replaced at that moment */
  find(path: string): Found {
    return this.#follow(this.#directory("/", "/"), resolve(path), { links: 0 });
  }

  child(directory: Found, name: string): Found {
    return this.#step(directory, name, { links: 0 });
  }

  /** What is wrong with a directory is reported by the command that uses it. */
  namesIn({ file, pinned, isMissing }: Found): string[] {
    if (isMissing || !file.isDirectory()) return [];
    return unlessHidden(() => fs.readdirSync(pinned)) ?? [];
  }

  [Symbol.dispose](): void {
    for (const descriptor of this.#descriptors.splice(0)) fs.closeSync(descriptor);
  }

  #follow(from: Found, path: string, passed: { links: number }): Found {
    const start = isAbsolute(path) ? this.#directory("/", "/") : from;
    const names = path.split("/").filter((name) => name !== "" && name !== ".");
    return names.reduce((at, name) => this.#step(at, name, passed), start);
  }

  #step(parent: Found, name: string, passed: { links: number }): Found {
    // The command may create the missing directory, and from there the path leads anywhere.
    if (parent.isMissing && name === "..") return { ...this.find("/"), isMissing: true };
    if (parent.isMissing) return parent;
    const [path, pinned] = [join(parent.path, name), `${parent.pinned}/${name}`];
    const file = unlessHidden(() => fs.lstatSync(pinned));
    if (file === undefined) return { ...parent, isMissing: true };
    if (file.isDirectory()) return this.#directory(path, pinned);
    if (!file.isSymbolicLink()) {
      const found = { path, file, pinned };
      if (file.nlink > 1)
        this.#judge(`${shellWord(path)} is a hard link to a file`, found, [parent]);
      return found;
    }
    const target =
      ++passed.links > LINKS_MAX
        ? ({ ...parent, isMissing: true } as const)
        : this.#follow(parent, fs.readlinkSync(pinned), passed);
    const link = `${shellWord(path)} is a link ${target.isMissing ? "into" : "to"}`;
    this.#judge(`${link} ${shellWord(target.path)}, a path`, target, [parent, { file }]);
    return target;
  }

  /** @param holders the link's directory, whose owner can rename it; then the link itself */
  #judge(link: string, target: Found, holders: readonly Pick<Found, "file">[]): void {
    const users: Owner[] = holders.map(({ file }) => file).filter(({ uid }) => uid !== 0);
    if (users.length === 0 && this.owner && isTheirs(this.owner, holders[0]!.file)) {
      users.push(this.owner);
    }
    const user = users.find((each) => !isTheirs(each, target.file));
    if (user !== undefined) this.unsafeLinks.push(`${link} that is not user ${user.uid}'s`);
  }

  #directory(path: string, at: string): Found {
    const descriptor = unlessHidden(
      () => fs.openSync(at, O_RDONLY | O_DIRECTORY | O_NOFOLLOW),
      ["EACCES"],
    );
    if (descriptor === undefined) return { path, file: fs.lstatSync(at), pinned: at };
    this.#descriptors.push(descriptor);
    // Node has no openat.
    const pinned = `/proc/self/fd/${descriptor}`;
    return { path, file: fs.fstatSync(descriptor), pinned: fs.existsSync(pinned) ? pinned : at };
  }
}

/**
 * Checks the path of a directory in which root creates its own files, such as a snapshot.
 * @throws CtlError for an unsafe link
 */
export function refuseLinksTo(directory: string): void {
  using walk = new PathWalk();
  walk.find(directory);
  refuseLinks(walk.unsafeLinks);
}

/** Only root is refused: the kernel limits every other caller. @throws CtlError */
export function refuseLinks(unsafeLinks: readonly string[]): void {
  if (unsafeLinks.length === 0 || process.geteuid?.() !== 0) return;
  const remedy = "Remove the link, give its target to that user, or name the real path";
  throw new CtlError("error", `${unsafeLinks[0]}; root won't follow it. ${remedy}`);
}

/** Judges by the mode alone, without supplementary groups and ACLs. */
export function mayWrite({ uid, gid }: Owner, file: fs.Stats): boolean {
  return file.uid === uid || (file.mode & (file.gid === gid ? 0o020 : 0o002)) !== 0;
}

/** What everybody may write doesn't count: it may be sticky, or behind a private directory. */
function isTheirs(user: Owner, file: fs.Stats): boolean {
  return file.uid === user.uid || (file.gid === user.gid && mayWrite(user, file));
}

function unlessHidden<Result>(
  call: () => Result,
  codes = ["ENOENT", "ENOTDIR", "EACCES", "ENAMETOOLONG"],
): Result | undefined {
  try {
    return call();
  } catch (error) {
    if (!codes.includes(systemCode(error) ?? "")) throw error;
    return undefined;
  }
}
