import { basename, join } from "node:path";
import type { FileSystem, LogIndex } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { readValidSnapshots, readWal } from "../../../packages/server/src/storage/wal/read-wal.js";
import { FOUNDING_TERM } from "../../../packages/server/src/storage/wal/records.js";
import { PATHS } from "../../support/simulated-member.js";
import { type Machine, UNNAMED_STORE } from "./machine.js";
import type { SimulatedCluster } from "./simulated-cluster.js";
import type { World } from "./world.js";

/** Once all faults are undone, a member that has a donor must be repaired within this time. */
const PATIENCE_MS = 40_000;

/** What a machine has been through. */
interface Record {
  damages: number;
  repairs: number;
  /** The present repair has written a .snap file, so its store replaces the log. */
  isBeyond: boolean;
}

/**
 * Follows the repairs of a cluster. Only damage may start one, each damage at most one, and a member
 * may stay unrepaired only while no intact member's store reaches its log.
 */
export class Repairs {
  readonly #world: World;
  readonly #cluster: SimulatedCluster;
  readonly #records = new Map<Machine, Record>();
  /** Since when each machine has been without a store. */
  readonly #waitingSinceMs = new Map<Machine, number>();

  constructor(world: World, cluster: SimulatedCluster) {
    this.#world = world;
    this.#cluster = cluster;
    const { events } = cluster;
    events.on("log", (machine, message, fields) => {
      if (message === "the store is corrupt; repairing it") this.#began(machine, fields.error);
      else if (message === "repaired the store") this.#ended(machine, fields);
      else if (message === "waiting for a source to repair the store") this.#waits(fields.why);
      else if (message === "can't exit for a repair yet") this.#staysCorrupt(machine);
      else if (message.startsWith("exiting, so that")) world.reach("exit for a repair");
    });
    events.on("repairStep", (machine, operation, path) => {
      const isSnapFile = operation !== "open" && /\.snap\b/.test(basename(path));
      if (isSnapFile) this.#of(machine).isBeyond = true;
    });
    events.on("opened", (machine) => this.#waitingSinceMs.delete(machine));
    events.on("refused", (machine, error) => this.#refused(machine, error));
  }

  damaged(machine: Machine): void {
    machine.isSuspect = true;
    this.#of(machine).damages++;
  }

  /**
   * Whether members have waited long for a store that nobody can give them. Only an operator could
   * help then.
   * @param healedMs when the last fault was undone
   * @throws if one of them has a donor
   */
  async isStranded(healedMs: number): Promise<boolean> {
    const { members } = this.#cluster;
    const nowMs = this.#world.clock.nowMs();
    const waiting = members.filter((machine) => this.#waitingSinceMs.has(machine));
    const sinceMs = Math.max(healedMs, ...waiting.map((each) => this.#waitingSinceMs.get(each)!));
    if (waiting.length === 0 || nowMs - sinceMs < PATIENCE_MS) return false;
    const statuses = new Map(waiting.map((machine) => [machine, machine.repair?.status]));
    for (const machine of waiting) machine.crash("keep");
    for (const [machine, status] of statuses) {
      for (const donor of members) {
        if (!(await this.#world.finish(canDonate(donor, machine)))) continue;
        throw new Error(`${machine.url} waits, but ${donor.url} reaches its log: ${status}`);
      }
    }
    return true;
  }

  #of(machine: Machine): Record {
    const record = this.#records.get(machine) ?? { damages: 0, repairs: 0, isBeyond: false };
    this.#records.set(machine, record);
    return record;
  }

  #began(machine: Machine, reason: unknown): void {
    if (!machine.isSuspect) this.#fail(machine, `repairs an intact store: ${reason}`);
    this.#of(machine).isBeyond = false;
    if (!this.#waitingSinceMs.has(machine)) {
      this.#waitingSinceMs.set(machine, this.#world.clock.nowMs());
    }
  }

  #ended(machine: Machine, fields: { readonly [name: string]: unknown }): void {
    const world = this.#world;
    const record = this.#of(machine);
    if (++record.repairs > record.damages)
      this.#fail(machine, "is repaired more often than damaged");
    const { source } = fields;
    if (source === "its own WAL") {
      world.reach("rebuilt from its own WAL");
      return;
    }
    if (source === "a store received earlier") world.reach("repair resumed from a marked store");
    const isPastEnd = Number(fields["store-index"]) > Number(fields["wal-last-index"]);
    if (!record.isBeyond) world.reach("store within the log");
    else world.reach(isPastEnd ? "store beyond the log" : "store at odds with the log's tail");
    const { members } = this.#cluster;
    const waiting = members.filter((each) => this.#waitingSinceMs.has(each));
    if (members.length === 3 && waiting.length === 2) world.reach("two of three repaired at once");
  }

  #waits(why: unknown): void {
    const text = String(why);
    if (text.includes("but the WAL needs one at index"))
      this.#world.reach("store older than the log");
    if (text.includes("its WAL has other entries")) this.#world.reach("other history refused");
    if (text.includes("which is no peer")) this.#world.reach("former member refused");
  }

  /**
   * The operator does what the message says, where it names a file to delete. Any other refusal
   * leaves the member in a crash loop, which `isStranded` judges.
   */
  #refused(machine: Machine, { message }: Error): void {
    const world = this.#world;
    world.note(machine.url, () => message);
    this.#waits(message);
    const count = /repaired (\d+) times within a day/.exec(message)?.[1];
    if (Number(count) >= this.#of(machine).damages) this.#fail(machine, `miscounts: ${message}`);
    const name = count === undefined ? UNNAMED_STORE.exec(message)?.[1] : "repairs.json";
    if (name === undefined) return;
    world.reach(count === undefined ? "unnamed store refused" : "third repair refused");
    const path = join(PATHS.memberDirectory, name);
    const remove = async (fs: FileSystem) => {
      if (await fs.stat(path)) await fs.remove(path, { recursive: true });
    };
    world.clock.soon(() => void machine.service(remove));
  }

  /** Without a quorum to spare, or after two repairs, a member leaves its restart to the operator. */
  #staysCorrupt(machine: Machine): void {
    this.#world.reach("corrupt member serves on");
    this.#world.clock.after(1_000, () => machine.stop());
  }

  #fail({ url }: Machine, what: string): void {
    this.#world.fail(new Error(`${url} ${what}`));
  }
}

/** The stores that a WAL can go on from. */
interface Reach {
  readonly oldest: LogIndex;
  /** Whether the WAL has the record of a restore. */
  readonly isRestored: boolean;
  readonly entries: readonly Entry[];
  readonly commit: LogIndex;
}

/** Tries each snapshot record in turn, to be independent of the repair's own search. */
async function reachOf(fs: FileSystem): Promise<Reach> {
  const directory = PATHS.walDirectory;
  const records = await readValidSnapshots(fs, directory);
  const restore = records.find(({ term }) => term === FOUNDING_TERM);
  for (const snapshot of records.filter(({ index }) => index >= (restore?.index ?? 0))) {
    const log = await readWal({ fs, directory, snapshot }).catch(() => undefined);
    if (log === undefined || log.replacedBy !== undefined) continue;
    const { entries, hardState } = log;
    return { oldest: snapshot.index, isRestored: restore !== undefined, entries, ...hardState };
  }
  throw new Error("no snapshot record of the WAL can be read from");
}

/**
 * The donor must also show that it is of the same history: by a proposal that both WALs have or,
 * unless the asker knows of a restore, by a store within the asker's log or by having a leader.
 */
async function canDonate(donor: Machine, asker: Machine): Promise<boolean> {
  const { member, store, node } = donor;
  if (member === undefined || store!.isDamaged || member.corruption !== undefined) return false;
  const knowsAsker = member.cluster.members().some(({ peerUrls }) => peerUrls.includes(asker.url));
  const { oldest, isRestored, entries, commit } = await reachOf(asker.node.fileSystem);
  const { appliedIndex } = member.applyLoop;
  if (!knowsAsker || appliedIndex < oldest) return false;
  const raft = member.consensus.node;
  const isWithin =
    appliedIndex === oldest ||
    entries.some(({ index, term }) => index === appliedIndex && term === raft.termAt(index));
  if (!isRestored && (isWithin || raft.leader !== 0n)) return true;
  const own = await reachOf(node.fileSystem);
  const isShared = ({ index }: Entry) =>
    index > own.oldest && index <= Math.min(commit, appliedIndex);
  return entries
    .filter(isShared)
    .some(({ type, data }) => type === EntryType.Normal && data.length > 0);
}
