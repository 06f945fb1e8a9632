import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type ChannelCredentials, credentials } from "@grpc/grpc-js";
import { startProcess, type TestProcess } from "@kvorum/base/testing";
import { NO_REPAIR } from "./no-repair.ts";
import { serverEnv } from "./processes.ts";
import { Rpc } from "./rpc.ts";

const KVORUM = fileURLToPath(new URL("../../packages/server/bin/kvorum.js", import.meta.url));

/** What runs a member: a Kvorum node on an engine, or a real etcd. */
export type Program =
  | {
      readonly kind: "kvorum";
      readonly engine: string;
      /** Asked at each start for the command and its first arguments; absent: the executable. */
      readonly command?: () => readonly string[];
      /** It repairs itself, as by default. */
      readonly mayRepair?: boolean;
    }
  | { readonly kind: "etcd"; readonly path: string };

export interface MemberSpec {
  readonly name: string;
  readonly program: Program;
  readonly dataDir: string;
  readonly clientPort: number;
  readonly peerPort: number;
  /** What the others dial: the peer port, or that of a proxy before it. */
  readonly advertisedPeerPort: number;
  readonly scheme: "http" | "https";
  /** For the test's own calls. */
  readonly channel?: ChannelCredentials;
  /** Flags beside those that follow from the above. */
  readonly args: readonly string[];
}

export type Bootstrap =
  | { readonly initialCluster: string; readonly state: "new" | "existing"; readonly token: string }
  | { readonly join: string };

/** A member of a test's cluster, which may be ended, started again, and have its disk wiped. */
export class ClusterMember {
  readonly spec: MemberSpec;
  /** Calls it; survives its restarts. */
  readonly rpc: Rpc;
  /** The last start, which may have ended. */
  #started: TestProcess | undefined;
  #bootstrap: Bootstrap | undefined;

  constructor(spec: MemberSpec) {
    this.spec = spec;
    this.rpc = new Rpc(this.endpoint, spec.channel ?? credentials.createInsecure());
  }

  get name(): string {
    return this.spec.name;
  }

  get endpoint(): string {
    return `127.0.0.1:${this.spec.clientPort}`;
  }

  get peerUrl(): string {
    return `${this.spec.scheme}://127.0.0.1:${this.spec.advertisedPeerPort}`;
  }

  get clientUrl(): string {
    return `${this.spec.scheme}://${this.endpoint}`;
  }

  get isRunning(): boolean {
    const child = this.#started?.child;
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  /** What it wrote to stderr since its last start. */
  get log(): string {
    return this.#started?.log() ?? "";
  }

  /** Resolves to the exit code of the last start, or null when a signal ended it. */
  get exited(): Promise<number | null> {
    return this.#started?.exited ?? Promise.resolve(null);
  }

  /** Starts the process; `bootstrap` is kept for later starts. */
  launch(bootstrap?: Bootstrap): void {
    this.#bootstrap = bootstrap ?? this.#bootstrap;
    if (this.isRunning) throw new Error(`${this.name} runs already`);
    const { program } = this.spec;
    const [command, ...first] =
      program.kind === "kvorum" ? (program.command?.() ?? [KVORUM]) : [program.path];
    this.#started = startProcess(command!, [...first, ...this.#args()], serverEnv());
  }

  signal(signal: NodeJS.Signals): void {
    this.#started?.child.kill(signal);
  }

  /** Ends it and waits; nothing happens when it doesn't run. */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    await this.#started?.stop(signal);
  }

  wipe(): void {
    rmSync(this.spec.dataDir, { recursive: true, force: true });
  }

  /** Resolves once a linearizable read is served. @throws Error with its log */
  async serving(withinMs = 120_000): Promise<void> {
    const ended = this.exited.then((code) => {
      throw new Error(`it ended with ${code} before it served`);
    });
    try {
      await Promise.race([this.rpc.untilServing(withinMs), ended]);
    } catch (error) {
      throw new Error(`${this.name} does not serve; its log ends with\n${this.log.slice(-6_000)}`, {
        cause: error,
      });
    }
  }

  #args(): string[] {
    const { spec } = this;
    const listenPeer = `${spec.scheme}://127.0.0.1:${spec.peerPort}`;
    const bootstrap = this.#bootstrap;
    const { program } = spec;
    // Another command may be an earlier release, which lacks the flag.
    const mayRepair = program.kind === "etcd" || program.command || program.mayRepair;
    return [
      ...(spec.program.kind === "kvorum" ? ["--backend", spec.program.engine] : []),
      ...(mayRepair ? [] : [NO_REPAIR]),
      ...["--name", spec.name, "--data-dir", spec.dataDir, "--log-level", "info"],
      ...["--listen-client-urls", this.clientUrl, "--advertise-client-urls", this.clientUrl],
      ...["--listen-peer-urls", listenPeer, "--initial-advertise-peer-urls", this.peerUrl],
      ...(bootstrap === undefined ? [] : argsOf(bootstrap)),
      ...spec.args,
    ];
  }
}

function argsOf(bootstrap: Bootstrap): string[] {
  if ("join" in bootstrap) return ["--join", bootstrap.join];
  return [
    ...["--initial-cluster", bootstrap.initialCluster],
    ...["--initial-cluster-token", bootstrap.token],
    ...["--initial-cluster-state", bootstrap.state],
  ];
}
