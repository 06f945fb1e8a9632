import { type Clock, type CrashMode, createPrng, messageOf } from "@kvorum/base";
import type { Member } from "../../../packages/server/src/member/member.js";
import type { MemberOptions } from "../../../packages/server/src/member-options.js";
import { SimulatedMember } from "../../support/simulated-member.js";
import type { Network } from "./network.js";
import { SimulatedPeerClient } from "./peer-client.js";
import { SimulatedTransport } from "./transport.js";
import type { World } from "./world.js";

/** Why a new member may fail to join, if the others are unreachable or behind. It tries again. */
const JOIN_REFUSALS =
  /^(cannot fetch cluster info|error validating peerURLs|incompatible with current|couldn't find)/;

export interface MachineOptions {
  readonly url: string;
  readonly member: Partial<MemberOptions>;
  /** Called with the message of each line that the member logs. */
  readonly onLog: (machine: Machine, message: string) => void;
}

/** One run of the server, from its start to its end. */
interface Process {
  transport?: SimulatedTransport;
  /** Set once the data directory is open. */
  member?: Member;
  isServing: boolean;
  isStopping: boolean;
}

/** A machine of the cluster: a disk, and the member's process while it runs. */
export class Machine {
  readonly url: string;
  readonly diskLatencyMsMax: number;
  /** The member has learned that it was removed, and is not started again. */
  isRemoved = false;
  readonly #world: World;
  readonly #network: Network<SimulatedTransport>;
  readonly #options: MachineOptions;
  readonly #node: SimulatedMember;
  #process: Process | undefined;

  constructor(world: World, network: Network<SimulatedTransport>, options: MachineOptions) {
    this.#world = world;
    this.#network = network;
    this.#options = options;
    this.url = options.url;
    this.diskLatencyMsMax = world.pick([1, 3, 3, 25])!;
    this.#node = new SimulatedMember(createPrng(world.prng.below(2 ** 32)), options.member, {
      clock: world.clock,
      diskLatencyMsMax: this.diskLatencyMsMax,
      commitLatencyMs: world.pick([2, 20, 150])!,
    });
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** The member from the moment it is opened until its process ends. */
  get member(): Member | undefined {
    return this.#process?.member;
  }

  /** The member while it takes clients. */
  get serving(): Member | undefined {
    return this.#process?.isServing && !this.#process.isStopping ? this.member : undefined;
  }

  start(): void {
    if (this.isRunning || this.isRemoved) return;
    this.#world.note(this.url, () => "starts");
    const process: Process = { isServing: false, isStopping: false };
    this.#process = process;
    const onOpened = (member: Member) => {
      process.member = member;
      this.#countReproposals(member);
    };
    this.#node
      .begin((clock) => this.#optionsOf(process, clock), onOpened)
      .then(
        () => {
          process.isServing = true;
        },
        (error: unknown) => {
          if (process !== this.#process || process.isStopping) return;
          const mayFail = process.member === undefined && JOIN_REFUSALS.test(messageOf(error));
          if (!mayFail && !this.isRemoved) this.#fail("could not start", error);
          this.crash("keep");
        },
      );
  }

  crash(mode: CrashMode): void {
    this.#world.note(this.url, () => `ends (${mode})`);
    this.#process?.transport?.kill();
    this.#process = undefined;
    this.#node.crash(mode);
  }

  /** Stops gracefully, as on SIGTERM. */
  stop(): void {
    const process = this.#process;
    if (process?.member === undefined || process.isStopping) return;
    this.#world.note(this.url, () => "stops");
    process.isStopping = true;
    const { node } = process.member.consensus;
    const wasLeader = node.isLeader;
    process.member.stop().then(
      () => {
        if (process !== this.#process) return;
        if (wasLeader && !node.isLeader && node.leader !== 0n) this.#world.reach("hand-over");
        this.crash("keep");
      },
      (error: unknown) => {
        if (process === this.#process) this.#fail("could not stop", error);
      },
    );
  }

  #optionsOf(process: Process, clock: Clock): Partial<MemberOptions> {
    const { url } = this;
    const log = (message: string, fields: object = {}) => {
      if (process !== this.#process) return;
      this.#world.note(url, () => `logs ${message} ${JSON.stringify(fields, printable)}`);
      this.#options.onLog(this, message);
    };
    return {
      name: url,
      advertisePeerUrls: [url],
      logger: { debug: log, info: log, warn: log, error: log, fatal: log },
      peerClient: new SimulatedPeerClient(this.#network, { url, clock }),
      createTransport: (options) => {
        // The promises of a crashed process may still run, but must not open its port.
        if (process !== this.#process) throw new Error("the process has ended");
        process.transport = new SimulatedTransport(this.#world, this.#network, options);
        return process.transport;
      },
      onFault: (error) => {
        if (process === this.#process) this.#fail("reported a fault", error);
      },
      onRemoved: () => {
        this.isRemoved = true;
        clock.soon(() => this.stop());
      },
    };
  }

  /** A re-proposal shows as the same data being accepted by the core a second time. */
  #countReproposals({ consensus: { node } }: Member): void {
    const accepted = new WeakSet<Uint8Array>();
    const propose = node.propose.bind(node);
    node.propose = (proposals) => {
      const result = propose(proposals);
      if (!result.ok) return result;
      if (proposals.some((data) => accepted.has(data))) this.#world.reach("re-proposal");
      for (const data of proposals) accepted.add(data);
      return result;
    };
  }

  #fail(what: string, cause: unknown): void {
    this.#world.fail(new Error(`${this.url} ${what}: ${messageOf(cause)}`, { cause }));
  }
}

function printable(_: string, value: unknown): unknown {
  return typeof value === "bigint" || value instanceof Error ? String(value) : value;
}
