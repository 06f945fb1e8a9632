// A seeded life of one member, written to a WAL and kept in a plain array beside it.

import { mvccpb } from "@kvorum/api";
import type { Engine, Op } from "@kvorum/backends";
import { createPrng, type FileSystem, type Prng, syncNames, utf8 } from "@kvorum/base";
import { isSeedGiven, testSeeds } from "@kvorum/base/testing";
import { encodeRevisionKey } from "@kvorum/mvcc";
import { ConfChangeType, type Entry, EntryType } from "@kvorum/raft";
import { openDataDir } from "../../../data-dir/data-dir.ts";
import type { DataDirPaths } from "../../../data-dir/data-dir-paths.ts";
import { etcdDatabasePath } from "../../../data-dir/foreign-data.ts";
import { SnapStore } from "../../../data-dir/snap-files/snap-store.ts";
import {
  type Position,
  writeConfState,
  writeStorageVersion,
} from "../../../data-dir/stores/position.ts";
import { receivedDatabasePath } from "../../../data-dir/stores/received-marks.ts";
import { Wal } from "../../../data-dir/wal/wal.ts";
import { confStateOf } from "../../../replication/consensus/open-raft-node.ts";
import type { ClusterMember } from "../../../shared/cluster/cluster-member.ts";
import {
  changeEntry,
  type DatabaseContent,
  databaseOps,
  type EntryContent,
  memberOf,
  requestEntry,
  writeDatabase,
} from "./etcd-directory.ts";

export interface ScenarioOptions {
  readonly fs: FileSystem;
  readonly paths: DataDirPaths;
  readonly seed: number;
  /** Whose directory it becomes: etcd's, or Kvorum's with this engine. */
  readonly owner: Engine | "etcd";
  /** `MEMBERS_MAX` URLs that the test owns, if a real member will start and dial its peers. */
  readonly peerUrls?: readonly string[];
}

/** An entry, and what it does. */
interface Step extends EntryContent {
  readonly put?: readonly [key: string, value: string];
  readonly adds?: number;
  readonly removes?: number;
}

const NO_OP: Step = { type: EntryType.Normal, data: new Uint8Array(0) };
/** Small segments, so that truncations cross them. No scenario is cut off by a power loss. */
const WAL = { segmentBytes: 2_048, isDurable: false };
const SELF = 1;
/** How many members a scenario has at most, counting the removed ones. */
export const MEMBERS_MAX = 7;

/** Its fields are the oracle: they are never read back from a file. */
export class Scenario {
  /** All entries from index 1, including those that the member has only got in a snapshot. */
  readonly log: (Entry & Step)[] = [];
  /** What has happened, in order. */
  readonly events: string[] = [];
  term = 1;
  commit = 0;
  /** The store's index, once it has installed a leader's snapshot. */
  applied = 0;
  readonly #options: ScenarioOptions;
  readonly #prng: Prng;
  readonly #snaps: SnapStore;
  #wal: Wal;
  #snapshot: Position = { index: 0, term: 0 };
  /** The store's index while a leader's snapshot awaits its installation. */
  #uninstalled: number | undefined;
  #lastId = 0;
  #puts = 0;

  private constructor(options: ScenarioOptions, wal: Wal) {
    this.#options = options;
    this.#prng = createPrng(options.seed);
    this.#snaps = new SnapStore({ fs: options.fs, directory: options.paths.snapDirectory });
    this.#wal = wal;
  }

  /** Writes the data directory of a stopped member. */
  static async write(options: ScenarioOptions): Promise<Scenario> {
    const { fs, paths, owner } = options;
    await fs.makeDirectory(paths.snapDirectory);
    if (owner !== "etcd") {
      const lock = async () => ({ release: async () => {} });
      await openDataDir({ fs, dataDir: paths.path, engine: owner.name, lock });
    }
    const metadata = { memberId: BigInt(SELF), clusterId: 77n };
    const wal = { ...WAL, fs, directory: paths.walDirectory };
    const scenario = new Scenario(options, await Wal.create({ ...wal, metadata }));
    await scenario.#live();
    await scenario.#writeStore();
    await syncNames(fs, paths.snapDirectory);
    return scenario;
  }

  /** The ids of the members after the entry at `index`. */
  membersAt(index: number): number[] {
    const steps = this.log.slice(0, index);
    const added = steps.flatMap(({ adds }) => adds ?? []);
    return added.filter((id) => !steps.some(({ removes }) => removes === id));
  }

  /** The puts up to `index`; the first has revision 2. */
  putsAt(index: number): (readonly [key: string, value: string])[] {
    return this.log.slice(0, index).flatMap(({ put }) => (put === undefined ? [] : [put]));
  }

  async #live(): Promise<void> {
    await this.#addMembers(3);
    this.#apply(3);
    await this.#elect(this.log.length + 1);
    for (let steps = this.#between(2, 14); steps > 0; steps--) {
      if (this.#chance(0.7)) await this.#append(this.#newPuts(this.#between(1, 12)));
      if (this.#chance(0.3)) await this.#commitTo(this.#between(this.commit, this.log.length));
      await this.#happen();
      if (this.#chance(0.4)) await this.#commitTo(this.#between(this.commit, this.log.length));
      if (this.#chance(0.6)) this.#apply(this.#between(this.applied, this.commit));
      else if (this.#chance(0.5)) this.#apply(this.commit);
      if (this.#chance(0.25)) await this.#takeSnapshot();
    }
    // Replaced entries matter most if the member stops before its log has grown past them.
    if (this.#chance(0.6)) {
      await this.#append(this.#newPuts(20));
      await this.#happen();
      this.#apply(this.commit);
      if (this.#chance(0.5)) await this.#takeSnapshot();
    }
    await this.#wal.close();
  }

  async #happen(): Promise<void> {
    const draw = this.#prng.below(10);
    if (this.membersAt(this.commit).length === 1) {
      if (draw < 3 && this.#lastId < MEMBERS_MAX) await this.#addMembers(2);
      else if (draw < 6) await this.#restart();
    } else if (draw < 4) await this.#elect(this.#between(this.commit, this.log.length) + 1);
    else if (draw < 6) await this.#receiveSnapshot();
    else if (draw < 8) await this.#forceNewCluster();
    else if (draw < 9) await this.#loseSnapshot();
    else await this.#restart();
  }

  /** A new leader's entries replace those from `first` on. */
  async #elect(first: number): Promise<void> {
    this.events.push(first <= this.log.length ? "overwritten tail" : "leader change");
    this.term++;
    this.log.length = first - 1;
    await this.#append([NO_OP, ...this.#newPuts(this.#between(0, 2))]);
    if (this.#chance(0.6)) await this.#commitTo(this.log.length);
  }

  async #receiveSnapshot(): Promise<void> {
    this.events.push("received snapshot");
    this.term++;
    this.log.length = this.commit;
    this.#extend([NO_OP, ...this.#newPuts(this.#between(0, 6))]);
    const older = this.applied > this.#snapshot.index ? this.applied : undefined;
    await this.#record(this.log.length);
    await this.#commitTo(this.log.length);
    // etcd saves its own snapshots in another goroutine. Its 3.7 can't start after this race.
    if (this.#options.owner === "etcd" && older !== undefined && this.#chance(0.3)) {
      this.events.push("snapshots out of order");
      await this.#record(older);
    }
    this.#uninstalled ??= this.applied;
    this.applied = this.log.length;
    this.#snapshot = this.#positionAt(this.applied);
  }

  /** The process ends between a leader's snapshot and the hard state that would commit it. */
  async #loseSnapshot(): Promise<void> {
    // etcd can't start once its log has passed such a record.
    if (this.#options.owner === "etcd" || this.#uninstalled !== undefined) return;
    this.events.push("lost snapshot");
    const tail = this.log.splice(this.commit);
    this.term++;
    await this.#commitTo(this.commit);
    const covered = [NO_OP, ...this.#newPuts(this.#between(0, 6))];
    this.#extend(covered);
    await this.#record(this.log.length);
    this.log.splice(this.commit, covered.length, ...tail);
    if (this.#chance(0.5)) return this.#forceNewCluster();
    await this.#restart();
    this.log.length = this.commit;
    await this.#append(covered);
    await this.#commitTo(this.log.length);
  }

  /** The removals have the term of the entries that they replace. */
  async #forceNewCluster(): Promise<void> {
    await this.#restart();
    this.events.push("--force-new-cluster");
    this.log.length = this.commit;
    const others = this.membersAt(this.commit).filter((id) => id !== SELF);
    const remove = (id: number) => changeEntry(ConfChangeType.RemoveNode, this.#member(id));
    await this.#append(others.map((id) => ({ ...remove(id), removes: id })));
    await this.#commitTo(this.log.length);
    if (this.#chance(0.8)) await this.#elect(this.log.length + 1);
  }

  async #addMembers(count: number): Promise<void> {
    const ids = Array.from({ length: count }, () => ++this.#lastId);
    const add = (id: number) => changeEntry(ConfChangeType.AddNode, this.#member(id));
    await this.#append(ids.map((id) => ({ ...add(id), adds: id })));
    await this.#commitTo(this.log.length);
  }

  async #takeSnapshot(): Promise<void> {
    if (this.applied <= this.#snapshot.index) return;
    this.events.push("own snapshot");
    await this.#record(this.applied);
    this.#snapshot = this.#positionAt(this.applied);
    this.#wal.releaseTo(this.applied);
    await this.#wal.purge(this.#between(1, 5));
  }

  async #restart(): Promise<void> {
    const { fs, paths } = this.#options;
    await this.#wal.close();
    const wal = { ...WAL, fs, directory: paths.walDirectory };
    this.#wal = (await Wal.open({ ...wal, snapshot: this.#snapshot })).wal;
    this.#uninstalled = undefined;
  }

  #apply(index: number): void {
    this.applied = index;
    this.#uninstalled = undefined;
  }

  async #record(index: number): Promise<void> {
    const members = this.membersAt(index).map((id) => this.#member(id));
    const snapshot = { ...this.#positionAt(index), confState: confStateOf(members) };
    const removed = this.#removedAt(index);
    await this.#snaps.save({ ...snapshot, members, removed, clusterVersion: "3.6.0" });
    await this.#wal.saveSnapshot(snapshot);
  }

  #commitTo(commit: number): Promise<void> {
    this.commit = commit;
    return this.#append([]);
  }

  #append(steps: readonly Step[]): Promise<void> {
    const hardState = { term: this.term, vote: BigInt(SELF), commit: this.commit };
    return this.#wal.append(hardState, this.#extend(steps), { sync: true });
  }

  #extend(steps: readonly Step[]): Entry[] {
    const first = this.log.length + 1;
    const entries = steps.map((step, i) => ({ ...step, index: first + i, term: this.term }));
    this.log.push(...entries);
    return entries;
  }

  #newPuts(count: number): Step[] {
    return Array.from({ length: count }, () => {
      const key = `k${this.#prng.below(5)}`;
      const value = `put ${++this.#puts}`.padEnd(this.#prng.below(200), ".");
      const request = { header: { ID: BigInt(this.#puts) } };
      const entry = requestEntry({ ...request, put: { key: utf8(key), value: utf8(value) } });
      return { ...entry, put: [key, value] };
    });
  }

  async #writeStore(): Promise<void> {
    const { fs, paths, owner } = this.#options;
    if (this.#uninstalled !== undefined) {
      this.events.push("uninstalled snapshot");
      const received = receivedDatabasePath(paths, this.applied);
      await writeDatabase(fs, received, this.#contentAt(this.applied));
    }
    const content = this.#contentAt(this.#uninstalled ?? this.applied);
    if (owner === "etcd") return writeDatabase(fs, etcdDatabasePath(paths), content);
    const store = await owner.open({ directory: paths.engineDirectory });
    await store.commit(databaseOps(content)).finally(() => store.close());
  }

  #contentAt(index: number): DatabaseContent {
    const members = this.membersAt(index).map((id) => this.#member(id));
    const more: Op[] = this.#removedAt(index).map((id) => {
      return { bucket: "members_removed", key: utf8(id.toString(16)), value: utf8("removed") };
    });
    const put = (bucket: "meta", key: Uint8Array, value: Uint8Array) =>
      more.push({ bucket, key, value });
    writeConfState(put, confStateOf(members));
    writeStorageVersion(put, "3.6.0");
    const puts = this.putsAt(index);
    const revisions = puts.map(([key, value], i): Op => {
      const createRevision = puts.findIndex(([other]) => other === key) + 2;
      const version = puts.slice(0, i + 1).filter(([other]) => other === key).length;
      const numbers = { createRevision, modRevision: i + 2, version, lease: 0n };
      const record = mvccpb.KeyValue.encode({ key: utf8(key), value: utf8(value), ...numbers });
      return { bucket: "key", key: encodeRevisionKey(i + 2, 0), value: record.finish() };
    });
    return { position: this.#positionAt(index), members, revisions, more };
  }

  #member(id: number): ClusterMember {
    const { peerUrls } = this.#options;
    return peerUrls ? { ...memberOf(id), peerUrls: [peerUrls[id - 1]!] } : memberOf(id);
  }

  #removedAt(index: number): bigint[] {
    return this.log.slice(0, index).flatMap(({ removes }) => (removes ? [BigInt(removes)] : []));
  }

  #positionAt(index: number): Position {
    return { index, term: this.log[index - 1]!.term };
  }

  #between(low: number, high: number): number {
    return low + this.#prng.below(high - low + 1);
  }

  #chance(probability: number): boolean {
    return this.#prng.float() < probability;
  }
}

/** `KVORUM_SEEDS` seeds from `KVORUM_SEED` on; a lone `KVORUM_SEED` is one. */
export function seedsToRun(byDefault: readonly number[]): readonly number[] {
  return isSeedGiven() || process.env.KVORUM_SEEDS ? testSeeds(1, { fixed: 1 }) : byDefault;
}
