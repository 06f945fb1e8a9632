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
    const script = new URL("./janitor.ts", import.meta.url);
    // The janitor gets its own session, so a Ctrl-C or a hangup from the terminal doesn't reach it.
    const janitor = spawn(process.execPath, [fileURLToPath(script), await realpath(parent)], {
      stdio: ["pipe", "pipe", "inherit"],
      detached: true,
    });
    const exit = once(janitor, "exit");
    // A write error means that the janitor is gone, which `remove` reports.
    janitor.stdin.on("error", () => {});
    for await (const line of createInterface(janitor.stdout)) {
      const { path, error } = JSON.parse(line) as { path?: string; error?: string };
      if (path === undefined) throw new Error(error);
      return new Scratch(path, janitor, exit);
    }
    throw new Error(`${fileURLToPath(script)} ended with ${await exit}`);
  }

  /**
   * Tells the janitor to kill the process group that `pid` leads before it removes the directory.
   * @returns a function that cancels this. Call it once the group is gone, since ids are reused.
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
