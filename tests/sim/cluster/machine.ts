import type { EventEmitter } from "node:events";
import {
  type Clock,
  type CrashMode,
  createPrng,
  type FileSystem,
  type MemoryFileSystem,
  messageOf,
  removeIfPresent,
} from "@kvorum/base";
import type { Entry, Message } from "@kvorum/raft";
import type { MemberOptions } from "../../../packages/server/src/boot/member-options.ts";
import type { MemberParts } from "../../../packages/server/src/boot/open-member.ts";
import type {
  RepairHost,
  RunningRepair,
} from "../../../packages/server/src/operations/repair/open-or-repair.ts";
import { RepairError } from "../../../packages/server/src/operations/repair/repair-error.ts";
import type { Member } from "../../../packages/server/src/process/member/member.ts";
import type { PeerTransportOptions } from "../../../packages/server/src/replication/peer/peer-transport.ts";
import { StartAgain } from "../../../packages/server/src/shared/start-error.ts";
import { isCorruption } from "../../../packages/server/src/state-machine/store/is-corruption.ts";
import type { SimulatedStore } from "../../support/simulated-engine.ts";
import { PATHS, SimulatedMember } from "../../support/simulated-member.ts";
import type { Network } from "./network.ts";
import { SimulatedPeerClient } from "./peer-client.ts";
import type { SimulatedBackup } from "./simulated-backup.ts";
import { SimulatedTransport } from "./transport.ts";
import type { World } from "./world.ts";

/** Why a new member may fail to join, if the others are unreachable or behind. It tries again. */
const JOIN_REFUSALS =
  /^(cannot fetch cluster info|error validating peerURLs|incompatible with current|couldn't find)/;

/** The store is gone, and a leftover beside it might be the member's data. It captures its name. */
export const UNNAMED_STORE = /has no data, but (\S+) exists beside it/;

const DAMAGE_FOUND = /was removed or moved while this member ran|the store has diverged/;

/** Where the data directory's volume is while it is not mounted. */
const VOLUME = "/volume";

const FILE_CHANGES = new Set([
  "open",
  "writeFile",
  "rename",
  "remove",
  "makeDirectory",
  "syncDirectory",
]);

/** What the running process of a machine does. */
export interface MachineEvents {
  log: [machine: Machine, message: string, fields: Readonly<Record<string, unknown>>];
  /** Its data directory is open, and Raft is about to run. */
  opened: [machine: Machine, member: Member];
  send: [machine: Machine, message: Message];
  step: [machine: Machine, message: Message];
  /** It is about to apply the entry. */
  entry: [machine: Machine, entry: Entry];
  /** It begins a file operation during a repair. */
  repairStep: [machine: Machine, operation: string, path: string];
  /** Its start has ended, since the member can't be repaired. */
  refused: [machine: Machine, error: Error];
}

export interface MachineOptions {
  readonly url: string;
  readonly member: Partial<MemberOptions>;
  /** Those of --initial-cluster. */
  readonly peerUrls: () => readonly string[];
  readonly events: EventEmitter<MachineEvents>;
  /** A stopped machine whose disk this one takes over. */
  readonly diskOf?: Machine | undefined;
  /** By default the seed chooses it. */
  readonly diskLatencyMsMax?: number;
  readonly backup?: SimulatedBackup | undefined;
  /** Errors with which its process may end, and is not started again. */
  readonly mayEndWith?: RegExp;
}

/** One run of the server, from its start to its end. */
interface Process {
  transport?: SimulatedTransport;
  /** Set once the data directory is open. */
  member?: Member;
  parts?: MemberParts;
  repair?: RunningRepair | undefined;
  readonly givingUp: AbortController;
  readonly flags: Partial<MemberOptions>;
  isServing: boolean;
  isStopping: boolean;
}

/** A machine of the cluster: a disk, and the member's process while it runs. */
export class Machine {
  readonly url: string;
  readonly diskLatencyMsMax: number;
  node: SimulatedMember;
  /** The member has learned that it was removed, and is not started again. */
  isRemoved = false;
  /** Its store was damaged, and no start has opened an intact one since. */
  isSuspect = false;
  /** The peer URLs of the members that it has seen publish. */
  readonly hasSeenPublished = new Set<string>();
  readonly #world: World;
  readonly #network: Network<SimulatedTransport>;
  readonly #options: MachineOptions;
  #process: Process | undefined;
  #holds = 0;

  constructor(world: World, network: Network<SimulatedTransport>, options: MachineOptions) {
    this.#world = world;
    this.#network = network;
    this.#options = options;
    this.url = options.url;
    const { diskOf } = options;
    this.diskLatencyMsMax = (diskOf ?? options).diskLatencyMsMax ?? world.pick([1, 3, 3, 25])!;
    this.node = diskOf?.node ?? this.#newDisk();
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

  /** The store that `member` has open. */
  get store(): SimulatedStore | undefined {
    return this.member && this.node.stores.lastOpenedIn(this.member.store.engineDirectory!);
  }

  get repair(): RunningRepair | undefined {
    return this.#process?.repair;
  }

  /** @param flags for this start alone */
  start(flags: Partial<MemberOptions> = {}): void {
    if (this.isRunning || this.isRemoved || this.#holds > 0) return;
    this.#world.note(this.url, () => "starts");
    const givingUp = new AbortController();
    const process: Process = { isServing: false, isStopping: false, givingUp, flags };
    this.#process = process;
    this.node
      .begin(
        (clock) => ({ ...this.#optionsOf(process, clock), ...flags }),
        (member) => this.#opened(process, member),
        this.#repairHostOf(process),
      )
      .then(
        () => {
          process.isServing = true;
        },
        (error: unknown) => this.#startFailed(process, error),
      );
  }

  crash(mode: CrashMode): void {
    this.#world.note(this.url, () => `ends (${mode})`);
    this.#process?.transport?.kill();
    if (this.repair !== undefined) this.#network.inboxes.delete(this.url);
    if (this.#options.member.joinUrls) this.#network.empties.delete(this.url);
    this.#process = undefined;
    this.node.crash(mode);
  }

  /** Ends the process, and replaces the disk by an empty one. */
  wipe(): void {
    this.crash("drop");
    this.#world.note(this.url, () => "loses its disk");
    this.node = this.#newDisk();
    this.isRemoved = false;
  }

  /** Leaves an empty directory in place of the data directory. No process may run. */
  async unmount(): Promise<void> {
    const fs = this.node.fileSystem;
    await removeIfPresent(fs, VOLUME, { recursive: true });
    await fs.makeDirectory(VOLUME);
    await fs.syncDirectory("/");
    this.mount();
  }

  /** Undoes `unmount`, whatever runs. */
  mount(): void {
    this.#world.note(this.url, () => "mounts or unmounts its volume");
    this.node.fileSystem.mount({ path: PATHS.path, source: VOLUME });
  }

  /** Stops gracefully, as on SIGTERM. */
  stop(): void {
    const process = this.#process;
    if (process?.repair !== undefined) process.givingUp.abort();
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
      (error: unknown) => this.#exit(process, "could not stop", error),
    );
  }

  /** Works on the disk, as an operator or a fault does. No process starts meanwhile. */
  async service(work: (fs: FileSystem) => Promise<void>): Promise<void> {
    this.#holds++;
    try {
      await work(this.node.fileSystem);
    } catch (error) {
      // The power has failed meanwhile.
      if (!/ESHUTDOWN/.test(messageOf(error))) this.#world.fail(error);
    } finally {
      this.#holds--;
    }
  }

  /** The member does this every 30 seconds, which is longer than most of its processes live. */
  purgeWal(): void {
    const process = this.#process;
    if (process?.parts === undefined || process.isStopping) return;
    const { disk, options } = process.parts;
    disk.log.wal.purge(options.walsMax).catch((error) => {
      if (process === this.#process) this.#world.fail(error);
    });
  }

  /** Whether damage that was done to the store accounts for an error. */
  explains(error: unknown): boolean {
    return this.isSuspect && (isCorruption(error) || DAMAGE_FOUND.test(messageOf(error)));
  }

  #newDisk(): SimulatedMember {
    const { prng, clock } = this.#world;
    const seeded = createPrng(prng.below(2 ** 32));
    const commitLatencyMs = this.#world.pick([2, 20, 150])!;
    const { diskLatencyMsMax } = this;
    return new SimulatedMember(seeded, {}, { clock, diskLatencyMsMax, commitLatencyMs });
  }

  #opened(process: Process, member: Member): void {
    if (process !== this.#process) return;
    const { events } = this.#options;
    process.member = member;
    process.transport!.listen();
    const store = this.store!;
    if (!store.isDamaged && !store.isForgetful) this.isSuspect = false;
    this.#countReproposals(member);
    member.observe((parts, link) => {
      process.parts = parts;
      const backup = this.#options.backup?.observer(member, parts, link);
      return {
        stop: async () => {},
        ...backup,
        onEntry: (entry) => {
          if (process !== this.#process) return;
          backup?.onEntry(entry);
          for (const { peerUrls, clientUrls } of member.cluster.members()) {
            if (clientUrls.length > 0) this.hasSeenPublished.add(peerUrls[0]!);
          }
          events.emit("entry", this, entry);
        },
      };
    });
    events.emit("opened", this, member);
  }

  #startFailed(process: Process, error: unknown): void {
    if (process !== this.#process || process.isStopping) return;
    const { signal } = process.givingUp;
    const isRefusal = error instanceof RepairError || UNNAMED_STORE.test(messageOf(error));
    if (signal.aborted && error === signal.reason) this.#world.reach("repair given up");
    else if (isRefusal && this.isSuspect)
      this.#options.events.emit("refused", this, error as Error);
    else {
      const allowed = this.#options.mayEndWith ?? JOIN_REFUSALS;
      const mayFail = process.member === undefined && allowed.test(messageOf(error));
      if (!mayFail && !this.isRemoved) this.#fail("could not start", error);
    }
    this.crash("keep");
  }

  /** The process ends by itself, and its supervisor starts another. */
  #exit(process: Process, what: string, error: unknown): void {
    if (process !== this.#process) return;
    if (error instanceof StartAgain) {
      // `startMember` stops the member gracefully first.
      this.crash("keep");
      this.start(process.flags);
      return;
    }
    if (this.#options.mayEndWith?.test(messageOf(error))) {
      this.#world.note(this.url, () => `exits: ${messageOf(error)}`);
      this.crash("keep");
      return;
    }
    if (!this.explains(error)) {
      this.#fail(what, error);
      return;
    }
    this.#world.note(this.url, () => `exits: ${messageOf(error)}`);
    this.#world.reach("exit on corruption");
    this.crash("keep");
    this.#world.clock.after(5 + this.#world.prng.below(500), () => this.start());
  }

  #optionsOf(process: Process, clock: Clock): Partial<MemberOptions> {
    const { url } = this;
    const { member, events } = this.#options;
    const isAlive = () => process === this.#process;
    const log = (message: string, fields: object = {}) => {
      if (!isAlive()) return;
      this.#world.note(url, () => `logs ${message} ${JSON.stringify(fields, printable)}`);
      events.emit("log", this, message, { ...fields });
    };
    return {
      ...member,
      name: url,
      advertisePeerUrls: [url],
      signal: process.givingUp.signal,
      fs: this.#reportingFileSystem(process),
      logger: { debug: log, info: log, warn: log, error: log, fatal: log },
      peerClient: new SimulatedPeerClient(this.#world, this.#network, { url, clock, isAlive }),
      createTransport: (options) => this.#createTransport(process, options),
      watchBackup: this.#options.backup?.watch,
      onEmpty: (empty) => {
        if (!isAlive()) return;
        if (empty === undefined) this.#network.empties.delete(url);
        else this.#network.empties.set(url, empty);
      },
      onFault: (error) => this.#exit(process, "reported a fault", error),
      onRemoved: () => {
        this.isRemoved = true;
        clock.soon(() => this.stop());
      },
    };
  }

  #createTransport(process: Process, options: PeerTransportOptions): SimulatedTransport {
    // The promises of a crashed process may still run, but must not open its port.
    if (process !== this.#process) throw new Error("the process has ended");
    const { events } = this.#options;
    process.transport = new SimulatedTransport(this.#world, this.#network, {
      ...options,
      onSend: (message) => events.emit("send", this, message),
      onStep: (message) => events.emit("step", this, message),
    });
    return process.transport;
  }

  #repairHostOf(process: Process): RepairHost {
    const { inboxes } = this.#network;
    return {
      peerUrls: this.#options.peerUrls(),
      onRepair: (repair) => {
        if (process !== this.#process) return;
        process.repair = repair;
        if (repair === undefined) inboxes.delete(this.url);
        else inboxes.set(this.url, repair.inbox);
      },
    };
  }

  #reportingFileSystem(process: Process): FileSystem {
    return new Proxy(this.node.fileSystem, {
      get: (fs, name: keyof MemoryFileSystem) => {
        const method: unknown = fs[name];
        if (typeof method !== "function") return method;
        return (path: string, ...rest: unknown[]) => {
          const isStep = process.repair !== undefined && FILE_CHANGES.has(name);
          if (isStep && process === this.#process) {
            this.#options.events.emit("repairStep", this, name, path);
          }
          return method.call(fs, path, ...rest);
        };
      },
    });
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
