import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { realpath } from "node:fs/promises";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

/**
 * A temporary directory that is removed however this process ends, even by SIGKILL. A janitor
 * process creates it, and cleans up when its stdin closes; see janitor.ts.
 */
export class Scratch {
  readonly path: string;
  readonly #janitor: ChildProcess;
  readonly #exit: Promise<unknown[]>;

  private constructor(path: string, janitor: ChildProcess, exit: Promise<unknown[]>) {
    this.path = path;
    this.#janitor = janitor;
    this.#exit = exit;
  }

  /** @throws Error if no directory can be made in `parent` */
  static async create(parent: string): Promise<Scratch> {
    const script = new URL("../../../dist/conformance/process/janitor.js", import.meta.url);
    // In a session of its own, it gets no Ctrl-C or hangup from the terminal.
    const janitor = spawn(process.execPath, [fileURLToPath(script), await realpath(parent)], {
      stdio: ["pipe", "pipe", "inherit"],
      detached: true,
    });
    const exit = once(janitor, "exit");
    // If the janitor is gone, `remove` says so.
    janitor.stdin.on("error", () => {});
    for await (const line of createInterface(janitor.stdout)) {
      const { path, error } = JSON.parse(line) as { path?: string; error?: string };
      if (path === undefined) throw new Error(error);
      return new Scratch(path, janitor, exit);
    }
    throw new Error(`${fileURLToPath(script)} ended with ${await exit}`);
  }

  /**
   * Has the process group that `pid` leads killed before the directory is removed.
   * @returns a function to call once the group is gone, since its id may be used again
   */
  guardGroup(pid: number): () => void {
    this.#janitor.stdin!.write(`guard ${pid}\n`);
    return () => {
      if (this.#janitor.stdin!.writable) this.#janitor.stdin!.write(`release ${pid}\n`);
    };
  }

  async remove(): Promise<void> {
    this.#janitor.stdin!.end();
    const [code] = await this.#exit;
    if (code !== 0)
      throw new Error(`${this.path} is left behind: unmount what is in it, and remove it`);
  }
}
