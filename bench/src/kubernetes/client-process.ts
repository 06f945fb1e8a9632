import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { BenchError } from "../bench-error.ts";
import type { User } from "../load/load-options.ts";
import type { TlsOptions } from "../wire/transport.ts";
import type { Profile } from "./profile.ts";

/** The Go program's response to a phase; see report.go. */
export interface ClientReport {
  readonly seconds: number;
  readonly calls: Readonly<Record<string, ClientCalls>>;
  readonly figures: Readonly<Record<string, number>>;
  readonly clientCpuSeconds: number;
}

export interface ClientCalls {
  /** Pairs, in microseconds: when a call ended, since the phase began, and its latency. */
  readonly samples: readonly number[];
  readonly errors: Readonly<Record<string, number>>;
  /** Counts all arrivals, if these outnumber the samples and outlasted the phase; otherwise 0. */
  readonly count: number;
  readonly seconds: number;
}

export interface ClientOptions {
  /** The built Go program. */
  readonly program: string;
  readonly profile: Profile;
  readonly seed: number;
}

export interface ClientAddress {
  /** "host:port" of the members of one cluster. */
  readonly endpoints: readonly string[];
  readonly tls: TlsOptions | undefined;
  readonly user?: User | undefined;
}

/** Every key of the load lies under it, and nothing else does. */
const PREFIX = "/kvorum-bench/";
const LOG_CHARS_KEPT = 4000;

/** The Go program at work on one cluster: a request is a line, and so is its response. */
export class ClientProcess {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  #log = "";

  /** @throws BenchError "CLIENT" */
  static async start(options: ClientOptions, address: ClientAddress): Promise<ClientProcess> {
    const client = new ClientProcess(options.program);
    try {
      await client.#ask(settingsOf(options, address));
    } catch (error) {
      client.end();
      throw error;
    }
    return client;
  }

  private constructor(program: string) {
    // Ctrl-C in a terminal is for the bench alone, which ends after the step under way.
    const detached = process.stderr.isTTY === true;
    const child = spawn(program, { stdio: ["pipe", "pipe", "pipe"], detached });
    this.#child = child;
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      this.#log = (this.#log + text).slice(-LOG_CHARS_KEPT);
    });
    child.once("error", (error) => {
      this.#log += error.message;
    });
    // What can't be written any more shows as a response that doesn't come.
    child.stdin.on("error", () => undefined);
    children.add(child);
    child.once("close", () => children.delete(child));
  }

  /** @throws BenchError "CLIENT" with what the program says, "MISSING" where the server lacks the call */
  async run(phase: string): Promise<ClientReport> {
    return (await this.#ask({ phase })) as ClientReport;
  }

  end(): void {
    this.#child.kill("SIGKILL");
  }

  async #ask(question: object): Promise<unknown> {
    this.#child.stdin?.write(`${JSON.stringify(question)}\n`);
    const { value, done } = await this.#lines.next();
    if (done === true) {
      throw new BenchError(
        "CLIENT",
        `etcd's Go client exited unexpectedly\n${this.#log}`.trimEnd(),
      );
    }
    const response: { readonly failure?: string; readonly isMissing?: boolean } = JSON.parse(value);
    if (response.failure === undefined) return response;
    throw new BenchError(response.isMissing ? "MISSING" : "CLIENT", response.failure);
  }
}

/** Programs that run; none outlives this process. */
const children = new Set<ChildProcess>();
process.once("exit", () => {
  for (const child of children) child.kill("SIGKILL");
});

/** The first line; see load.go. */
function settingsOf(
  { profile, seed }: ClientOptions,
  { endpoints, tls, user }: ClientAddress,
): object {
  const scheme = tls === undefined ? "http" : "https";
  const text = (pem: Buffer | undefined): string => pem?.toString("utf8") ?? "";
  return {
    ...profile,
    seed,
    prefix: PREFIX,
    user: user?.name,
    password: user?.password,
    endpoints: endpoints.map((endpoint) => `${scheme}://${endpoint}`),
    tls: tls && {
      ca: text(tls.ca),
      cert: text(tls.cert),
      key: text(tls.key),
      skipVerify: tls.skipVerify ?? false,
    },
  };
}
