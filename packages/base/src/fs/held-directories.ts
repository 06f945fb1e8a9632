import { resolve, sep } from "node:path";

/** A directory itself, whatever its path leads to later. */
export interface PinnedDirectory {
  /** False only on proof: the path leads to another directory, or to none. */
  isAtItsPath(): boolean;
  /** As `isAtItsPath`, without blocking this thread. False is only a suspicion. It never rejects. */
  seemsAtItsPath(): Promise<boolean>;
  close(): void;
}

interface Hold {
  readonly path: string;
  /** Absolute, and ends with a separator. */
  readonly prefix: string;
  readonly pinned: PinnedDirectory;
  lastCheck?: Promise<boolean>;
}

/**
 * The directories that a file system holds; see `FileSystem.holdDirectory`. A mount, a move or a
 * changed link lets a path lead to somebody else's files, while the open files stay as they are.
 */
export class HeldDirectories {
  readonly #holds = new Set<Hold>();

  hold(path: string, pinned: PinnedDirectory): Disposable {
    const hold = { path, prefix: prefixOf(path), pinned };
    this.#holds.add(hold);
    return { [Symbol.dispose]: () => this.#release(hold) };
  }

  /** Whether `path` is a held directory, or lies within one. */
  has(path: string): boolean {
    return this.#around(path).length > 0;
  }

  /**
   * The checks of a directory run one at a time. So those of one path end in call order, and a disk
   * that hangs takes one thread.
   * @throws Error "EMOVED" if a held directory around `path` is no longer at its path
   */
  async check(path: string): Promise<void> {
    for (const hold of this.#around(path)) {
      const compare = () => hold.pinned.seemsAtItsPath();
      hold.lastCheck = hold.lastCheck?.then(compare) ?? compare();
      // The disk has just responded, and the hold may have ended meanwhile.
      if (!(await hold.lastCheck)) this.checkSync(path);
    }
  }

  /** As `check`, but it stops this thread for as long as the disk hangs. */
  checkSync(path: string): void {
    const moved = this.#around(path).find(({ pinned }) => !pinned.isAtItsPath());
    if (moved !== undefined) {
      throw Object.assign(new Error(movedText(moved.path)), { code: "EMOVED", path: moved.path });
    }
  }

  /** Ends the holds within `path`, before the holder itself removes or renames it. Check it first. */
  vacate(path: string): void {
    for (const hold of this.#holds) if (hold.prefix.startsWith(prefixOf(path))) this.#release(hold);
  }

  #around(path: string): Hold[] {
    if (this.#holds.size === 0) return [];
    const prefix = prefixOf(path);
    return [...this.#holds].filter((hold) => prefix.startsWith(hold.prefix));
  }

  #release(hold: Hold): void {
    if (this.#holds.delete(hold)) hold.pinned.close();
  }
}

/** Says that a member's directory is no longer where it was, and what to do. */
export function movedText(path: string): string {
  return (
    `${path} was removed or moved while this member ran, or a volume was mounted over it. ` +
    "What the member has written since its start is in the former directory. Put that back, or " +
    "start again to use the volume (docs/operations/recovery.md#a-directory-that-moves)"
  );
}

function prefixOf(path: string): string {
  const absolute = resolve(path);
  return absolute.endsWith(sep) ? absolute : absolute + sep;
}
