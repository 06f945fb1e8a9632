import { resolve, sep } from "node:path";

/** A directory itself, whatever its path leads to later. */
export interface PinnedDirectory {
  /** False only on proof: the path leads to another directory, or to none. */
  isAtItsPath(): boolean;
  /** As `isAtItsPath`, without blocking this thread. False is only a suspicion. It never rejects. */
  seemsAtItsPath(): Promise<boolean>;
  /**
   * A path that leads to this directory until `close`, whatever is mounted later. Absent where the
   * system has no such paths, as on macOS. Source: proc_pid_fd(5).
   */
  readonly lastingPath?: string | undefined;
  close(): void;
}

interface Hold {
  readonly path: string;
  /** Absolute, and ends with a separator. */
  readonly prefix: string;
  readonly pinned: PinnedDirectory;
  lastCheck?: Promise<boolean>;
  /** The calls in flight that use the lasting path. The directory stays open for them. */
  calls: number;
}

/** A path, and the way to it through the innermost held directory around it, if there is one. */
interface Route {
  readonly path: string;
  readonly lasting: string;
  readonly hold?: Hold;
}

/**
 * The directories that a file system holds; see `FileSystem.holdDirectory`. A mount, a move or a
 * changed link lets a path lead to somebody else's files, while the open files stay as they are.
 */
export class HeldDirectories {
  readonly #holds = new Set<Hold>();

  hold(path: string, pinned: PinnedDirectory): Disposable {
    const hold = { path, prefix: prefixOf(path), pinned, calls: 0 };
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

  /**
   * Makes a call with paths that lead through the held directories themselves, since a volume may be
   * mounted between a check and the call. Check the paths first. An error names the given paths.
   */
  async within<Result>(
    paths: readonly string[],
    call: (...paths: string[]) => Promise<Result>,
  ): Promise<Result> {
    const routes = paths.map((path) => this.#routeOf(path));
    for (const { hold } of routes) if (hold !== undefined) hold.calls++;
    try {
      return await call(...routes.map(({ lasting }) => lasting));
    } catch (error) {
      for (const route of routes) if (route.hold !== undefined) restorePath(error, route);
      throw error;
    } finally {
      for (const { hold } of routes) {
        if (hold !== undefined && --hold.calls === 0 && !this.#holds.has(hold)) hold.pinned.close();
      }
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

  #routeOf(path: string): Route {
    const [hold] = this.#around(path).sort((a, b) => b.prefix.length - a.prefix.length);
    if (hold?.pinned.lastingPath === undefined) return { path, lasting: path };
    const lasting = hold.pinned.lastingPath + sep + resolve(path).slice(hold.prefix.length);
    return { path, lasting, hold };
  }

  #release(hold: Hold): void {
    if (this.#holds.delete(hold) && hold.calls === 0) hold.pinned.close();
  }
}

function restorePath(error: unknown, { path, lasting }: Route): void {
  const fields = error as Record<string, unknown>;
  for (const name of ["stack", "message", "path", "dest"]) {
    const text = fields[name];
    if (typeof text === "string") fields[name] = text.split(lasting).join(path);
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
