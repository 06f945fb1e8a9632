import { basename, join } from "node:path";
import type { FileSystem, LogIndex } from "@kvorum/base";
import { readValidSnapshots, readWal } from "../../../packages/server/src/data-dir/wal/read-wal.ts";
import { FOUNDING_TERM } from "../../../packages/server/src/data-dir/wal/records.ts";
import { repairLimits } from "../../../packages/server/src/operations/repair/limits.ts";
import { PATHS } from "../../support/simulated-member.ts";
import { type Machine, UNNAMED_STORE } from "./machine.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import type { World } from "./world.ts";

/** Once all faults are undone, a member that has a donor must be repaired within this time. */
const PATIENCE_MS = 40_000;

/** What a machine has been through. */
interface Record {
  damages: number;
  repairs: number;
  /** The present repair has written a .snap file, so its store replaces the log. */
  isBeyond: boolean;
  /** Until then a restored member's WAL doesn't know its origin, and can prove nothing. */
  hasOpened: boolean;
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
    events.on("opened", (machine) => {
      this.#waitingSinceMs.delete(machine);
      this.#of(machine).hasOpened = true;
    });
    events.on("refused", (machine, error) => this.#refused(machine, error));
  }

  damaged(machine: Machine): void {
    machine.isSuspect = true;
    this.#of(machine).damages++;
  }

  /** Whether another repair is within the limit of a day. */
  mayRepair(machine: Machine): boolean {
    return this.#of(machine).repairs < repairLimits.repairsMax;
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
        const isTrusted = this.#of(machine).hasOpened || donor.member?.consensus.node.leader;
        if (!isTrusted || !(await this.#world.finish(canDonate(donor, machine)))) continue;
        throw new Error(`${machine.url} waits, but ${donor.url} reaches its log: ${status}`);
      }
    }
    return true;
  }

  #of(machine: Machine): Record {
    const record = this.#records.get(machine) ?? {
      damages: 0,
      repairs: 0,
      isBeyond: false,
      hasOpened: false,
    };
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
    if (text.includes("the store is of another history"))
      this.#world.reach("other history refused");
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

/**
 * The index of the oldest store that a WAL can go on from. Tries each snapshot record in turn, to be
 * independent of the repair's own search.
 */
async function oldestStoreFor(fs: FileSystem): Promise<LogIndex> {
  const directory = PATHS.walDirectory;
  const records = await readValidSnapshots(fs, directory);
  const restore = records.find(({ term }) => term === FOUNDING_TERM);
  for (const snapshot of records.filter(({ index }) => index >= (restore?.index ?? 0))) {
    const log = await readWal({ fs, directory, snapshot }).catch(() => undefined);
    if (log !== undefined && log.replacedBy === undefined) return snapshot.index;
  }
  throw new Error("no snapshot record of the WAL can be read from");
}

/** Any intact member of the cluster must be able to prove its history, even without a leader. */
async function canDonate({ member, store }: Machine, asker: Machine): Promise<boolean> {
  if (member === undefined || store!.isDamaged || member.corruption !== undefined) return false;
  const knowsAsker = member.cluster.members().some(({ peerUrls }) => peerUrls.includes(asker.url));
  return (
    knowsAsker && member.applyLoop.appliedIndex >= (await oldestStoreFor(asker.node.fileSystem))
  );
}
