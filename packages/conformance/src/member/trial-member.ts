import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { Client } from "@kvorum/client";

const LOOPBACK = "http://127.0.0.1:0";
const STDERR_KEPT_CHARACTERS = 20_000;
const SHOWN_CHARACTERS = 600;

/** A real member in its own process, and a client that is connected to it. */
export class TrialMember {
  readonly client: Client;
  readonly #program: Program;

  private constructor(program: Program, client: Client) {
    this.#program = program;
    this.client = client;
  }

  /** Starts a member and calls `use`. Afterwards it kills the member, if that still runs. */
  static async run<Result>(
    { backend, dataDir }: { readonly backend: string; readonly dataDir: string },
    use: (member: TrialMember) => Promise<Result>,
  ): Promise<Result> {
    // The client is imported here, so that the runners of the other rules don't load gRPC.
    const { Client } = await import("@kvorum/client");
    const program = start(new URL("../../../server/bin/kvorum.js", import.meta.url), [
      `--backend=${backend}`,
      `--data-dir=${dataDir}`,
      `--listen-client-urls=${LOOPBACK}`,
      `--advertise-client-urls=${LOOPBACK}`,
      `--listen-peer-urls=${LOOPBACK}`,
      // These flags keep a WAL replay or a repair from hiding what the engine has lost.
      "--snapshot-count=20",
      "--auto-repair=false",
      "--log-level=error",
    ]);
    let member: TrialMember | undefined;
    try {
      member = new TrialMember(program, new Client({ endpoints: [await endpointOf(program)] }));
      return await use(member);
    } catch (error) {
      if (member === undefined || program.lastError() === "") throw error;
      const { message } = error as Error;
      throw new Error(`${message}\nthe member logged: ${program.lastError()}`, { cause: error });
    } finally {
      member?.client.close();
      program.child.kill("SIGKILL");
      await program.exit;
    }
  }

  async kill(): Promise<void> {
    this.#program.child.kill("SIGKILL");
    await this.#program.exit;
    this.client.close();
  }

  async stop(): Promise<void> {
    this.client.close();
    this.#program.child.kill("SIGTERM");
    const ending = await this.#program.exit;
    assert.ok(ending === 0 || ending === "SIGTERM", `the member's stop ended with ${ending}`);
  }
}

/** Runs kvorumutl in a child process, and asserts that it succeeds. */
export async function runKvorumutl(...args: string[]): Promise<void> {
  const program = start(new URL("../../../ctl/bin/kvorumutl.js", import.meta.url), args);
  program.child.stdout!.resume();
  const ending = await program.exit;
  assert.ok(ending === 0, `kvorumutl ${args[0]} ended with ${ending}: ${program.lastError()}`);
}

interface Program {
  readonly child: ChildProcess;
  /** Resolves with the exit code, or with the name of the signal that ended the process. */
  readonly exit: Promise<number | string>;
  lastError(): string;
}

function start(executable: URL, args: readonly string[]): Program {
  // These variables are not passed on. They may name a real member's WAL directory, peers or
  // backup.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(ETCD_|KVORUM_|NOTIFY_SOCKET$)/.test(name),
  );
  const child = spawn(process.execPath, [fileURLToPath(executable), ...args], {
    env: { ...Object.fromEntries(inherited), KVORUM_BANNER: "1" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let stderr = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    stderr = (stderr + text).slice(-STDERR_KEPT_CHARACTERS);
  });
  const exit = once(child, "close").then(([code, signal]) => code ?? signal);
  return { child, exit, lastError: () => lastErrorIn(stderr) };
}

/**
 * Returns the last line of a log. If that is JSON with an `error`, returns the error's first line.
 */
function lastErrorIn(log: string): string {
  const line = log.trim().split("\n").at(-1)!;
  const error = /"error":"((?:[^"\\]|\\[^n])*)/.exec(line)?.[1]?.replaceAll('\\"', '"');
  return (error ?? line).slice(0, SHOWN_CHARACTERS);
}

/** Reads the member's client URL from its banner, since the system has chosen the port. */
function endpointOf({ child, exit, lastError }: Program): Promise<string> {
  return new Promise((resolve, reject) => {
    let output = "";
    child.stdout!.setEncoding("utf8").on("data", (text: string) => {
      const endpoint = /serves etcd's v3 API on (\S+)\n/.exec(output + text)?.[1];
      if (endpoint !== undefined) resolve(endpoint);
      output = text;
    });
    const ended = (how: unknown) =>
      new Error(`the member's start ended with ${how}: ${lastError()}`);
    exit.then((how) => reject(ended(how)), reject);
  });
}
