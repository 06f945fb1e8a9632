import { EventEmitter } from "node:events";
import { ApiError, type DecodableType } from "@kvorum/api";
import type { Caller } from "../../../packages/server/src/api/rpc/concurrency/local-client.ts";
import type { MemberOptions } from "../../../packages/server/src/boot/member-options.ts";
import type { Member } from "../../../packages/server/src/process/member/member.ts";
import { Machine, type MachineEvents, type MachineOptions } from "./machine.ts";
import { Network } from "./network.ts";
import type { SimulatedBackup } from "./simulated-backup.ts";
import type { SimulatedTransport } from "./transport.ts";
import type { World } from "./world.ts";

const CALLER = {
  metadata: new Map(),
  peer: { address: "simulated", socket: {} },
} as unknown as Caller;

/** A unary method of a generated service definition. */
interface Method<Request, Response> {
  readonly name: string;
  readonly requestType: {
    encode(request: Request): { finish(): Uint8Array };
    decode(bytes: Uint8Array): Request;
  };
  readonly responseType: DecodableType<Response>;
}

export interface ClusterOptions {
  readonly size: number;
  /** Makes most WALs short, so that most repairs need a donor, and the scrubs frequent. */
  readonly hasDamage: boolean;
  /** All machines run with --join, which lists the first ones. */
  readonly hasJoin?: boolean;
  /** The machines have addresses of their own and the same port, so that a name can have several. */
  readonly hasHosts?: boolean;
  /** The mean delay of a packet. By default the seed chooses it. */
  readonly latencyMs?: number;
  /** For every machine. */
  readonly machine?: Partial<MachineOptions>;
  readonly backup?: SimulatedBackup | undefined;
  /** A stopped machine of another cluster, whose disk the first machine takes over. */
  readonly diskOf?: Machine;
}

/**
 * The machines of one cluster and the network between them. The seed chooses their settings. The
 * first machines wait to be started.
 */
export class SimulatedCluster {
  readonly machines: Machine[] = [];
  readonly network: Network<SimulatedTransport>;
  readonly events = new EventEmitter<MachineEvents>();
  readonly #world: World;
  readonly #options: ClusterOptions;
  readonly settings: Partial<MemberOptions>;
  /** The peer URLs of the members, as of the highest index that any member has applied. */
  #members: { readonly urls: readonly string[]; readonly index: number };
  #urls = 0;

  constructor(world: World, options: ClusterOptions) {
    const { size, hasDamage, hasJoin, diskOf } = options;
    this.#options = options;
    this.#world = world;
    this.network = new Network(world, options.latencyMs ?? world.pick([0.5, 2, 20])!);
    this.settings = {
      heartbeatIntervalMs: world.pick([100, 200, 200])!,
      preVote: world.chance(0.8),
      strictReconfigCheck: world.chance(0.3),
      initialElectionTickAdvance: world.chance(0.5),
      snapshotCountEntries: world.pick([15, 30])!,
      snapshotCatchUpEntries: world.pick([1, 10])!,
      walSegmentBytes: world.pick([4_096, 16_384])!,
      commitIntervalMs: world.pick([20, 100, 1_000])!,
      indexCheckpoints: { sinceBytesMin: 1, checkIntervalMs: 2_000 },
      autoRepair: true,
      exitsForRepair: true,
      scrubIntervalMs: 10_000,
      ...(hasDamage && { walSegmentBytes: 1_024, walsMax: world.pick([1, 1, 1, 3, 1_000])! }),
    };
    this.#members = { urls: Array.from({ length: size }, () => this.newUrl()), index: size };
    if (hasJoin) {
      const learnersMax = world.pick([1, 1, 2])!;
      const strictReconfigCheck = world.chance(0.7);
      this.settings = {
        ...this.settings,
        joinUrls: this.#members.urls,
        learnersMax,
        strictReconfigCheck,
      };
      this.#members = { urls: this.#members.urls, index: 0 };
    }
    for (const url of this.#members.urls) this.#addMachine(url, "new", { diskOf });
  }

  /** The machines whose members take clients. */
  get serving(): Machine[] {
    return this.machines.filter((machine) => machine.serving !== undefined);
  }

  /** The machines of the present members. */
  get members(): Machine[] {
    return this.machines.filter(({ url }) => this.#members.urls.includes(url));
  }

  /** The leader of the highest term. */
  get leader(): Machine | undefined {
    const termOf = ({ member }: Machine) => member!.consensus.node.term;
    const leaders = this.machines.filter(({ member }) => member?.consensus.node.isLeader);
    return leaders.sort((a, b) => termOf(b) - termOf(a))[0];
  }

  newUrl(): string {
    const count = ++this.#urls;
    return this.#options.hasHosts ? `http://10.0.0.${count}:2380` : `http://127.0.0.1:${count}`;
  }

  /** A further machine, which is no member and waits to be started. */
  addMachine(options?: Partial<MachineOptions>): Machine {
    return this.#addMachine(this.newUrl(), "existing", options);
  }

  /** Learns the members, and starts a machine for each one that was added, as an operator would. */
  provision(): void {
    for (const { member } of this.machines) {
      const index = member?.applyLoop.appliedIndex ?? 0;
      if (member === undefined || index <= this.#members.index) continue;
      this.#members = { urls: member.cluster.members().map(({ peerUrls }) => peerUrls[0]!), index };
    }
    for (const url of this.#members.urls) {
      if (!this.machines.some((machine) => machine.url === url))
        this.#addMachine(url, "existing").start();
    }
  }

  /**
   * Sends a request to the handler that serves it for real clients. The promise stays pending if
   * the process ends first.
   * @returns the response, or the error that a client would get
   */
  call<Request, Response>(
    machine: Machine,
    service: "KV" | "Lease" | "Cluster" | "Maintenance",
    { name, requestType, responseType }: Method<Request, Response>,
    fields: Partial<NoInfer<Request>>,
  ): Promise<Response | ApiError> {
    const member: Member = machine.serving!;
    const request = requestType.encode({ ...requestType.decode(new Uint8Array()), ...fields });
    this.#world.note(machine.url, () => `is asked ${name}`);
    return new Promise((resolve) => {
      const settle = (outcome: Response | ApiError) => {
        if (machine.member !== member) return;
        const isError = outcome instanceof Error;
        if (isError && !(outcome instanceof ApiError)) this.#world.fail(outcome);
        this.#world.note(machine.url, () => `responds to ${name} ${isError ? outcome : "OK"}`);
        resolve(outcome);
      };
      member.local
        .ask(CALLER, `/etcdserverpb.${service}/${name}`, request.finish(), responseType)
        .then(settle, settle);
    });
  }

  #addMachine(
    url: string,
    initialClusterState: "new" | "existing",
    options?: Partial<MachineOptions>,
  ): Machine {
    const founders = this.#members.urls;
    const peerUrls = () => (initialClusterState === "new" ? founders : this.#members.urls);
    const initialCluster = () => new Map(peerUrls().map((each) => [each, [each]]));
    const machine = new Machine(this.#world, this.network, {
      url,
      member: { ...this.settings, initialClusterState, initialCluster },
      peerUrls,
      events: this.events,
      backup: this.#options.backup,
      ...this.#options.machine,
      ...options,
    });
    this.machines.push(machine);
    return machine;
  }
}
