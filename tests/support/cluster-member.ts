import { rmSync } from "node:fs";
import { type ChannelCredentials, credentials } from "@grpc/grpc-js";
import {
  launchMember,
  SERVES_WITHIN_MS,
  type TestProcess,
  untilServing,
} from "@kvorum/base/testing";
import { NO_REPAIR } from "./no-repair.ts";
import { KVORUM, serverEnv } from "./processes.ts";
import { Rpc } from "./rpc.ts";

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
    const { program, name, dataDir, scheme, peerPort } = this.spec;
    this.#started = launchMember({
      command: program.kind === "kvorum" ? (program.command?.() ?? [KVORUM]) : [program.path],
      name,
      dataDir,
      clientUrl: this.clientUrl,
      peerUrl: `${scheme}://127.0.0.1:${peerPort}`,
      advertisedPeerUrl: this.peerUrl,
      args: this.#args(),
      env: serverEnv(),
    });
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
  serving(withinMs = SERVES_WITHIN_MS): Promise<void> {
    const process = { exited: this.exited, log: () => this.log };
    return untilServing(process, this.rpc.untilServing(withinMs), this.name);
  }

  #args(): string[] {
    const { spec } = this;
    const bootstrap = this.#bootstrap;
    const { program } = spec;
    // Another command may be an earlier release, which lacks the flag.
    const mayRepair = program.kind === "etcd" || program.command || program.mayRepair;
    return [
      ...(spec.program.kind === "kvorum" ? ["--backend", spec.program.engine] : []),
      ...(mayRepair ? [] : [NO_REPAIR]),
      "--log-level=info",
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
