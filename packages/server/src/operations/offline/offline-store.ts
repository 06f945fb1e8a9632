import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { decodeProposal, type etcdserverpb, HeaderEncoder } from "@kvorum/api";
import type { Backend, Bucket, Engine } from "@kvorum/backends";
import type { BoltStream } from "@kvorum/backends/boltfile";
import { byteSourceOf } from "@kvorum/backends/recordstream";
import type { EntryEffect, Manifest, Replica } from "@kvorum/backup";
import { assert, type Clock, type FileSystem, type LogIndex, type Term, turn } from "@kvorum/base";
import { verifiedView } from "@kvorum/mvcc";
import { decodeConfChange, type Entry, EntryType } from "@kvorum/raft";
import { originOf } from "../../boot/open-history.ts";
import type { AppliedHistory } from "../../data-dir/history/applied-history.ts";
import { encodeHistory, type Origin } from "../../data-dir/history/history.ts";
import { readLastJump } from "../../data-dir/revision-jump.ts";
import type { SnapMembership } from "../../data-dir/snap-files/membership-json.ts";
import { fillStore, importRecords } from "../../data-dir/snapshot/fill-store.ts";
import type { Put } from "../../data-dir/snapshot/restore-snapshot.ts";
import { saveSnapshot } from "../../data-dir/snapshot/save-snapshot.ts";
import {
  type Position,
  readPosition,
  writeConfState,
  writePosition,
  writeStorageVersion,
} from "../../data-dir/stores/position.ts";
import { confStateOf } from "../../replication/consensus/open-raft-node.ts";
import { changeMembers } from "../../replication/membership/change-members.ts";
import { isStorageVersion } from "../../replication/membership/version-monitor.ts";
import { Cluster } from "../../shared/cluster/cluster.ts";
import { configLimits } from "../../shared/config/limits.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { createServerHistograms } from "../../shared/observe/server-histograms.ts";
import { Applier, isRefusal } from "../../state-machine/apply/applier.ts";
import { Quota } from "../../state-machine/quota.ts";
import { type OpenedStore, openStore } from "../../state-machine/store/open-store.ts";
import { openerOfRecords } from "../../state-machine/store/received-stores.ts";
import type { StoreSettings } from "../../state-machine/store/store-settings.ts";
import { replayLimits } from "./limits.ts";

export interface OfflineStoreOptions {
  readonly engine: Engine;
  readonly fs: FileSystem;
  readonly clock: Clock;
  /** The directory for the engine's files. It is created, and by default removed by `close`. */
  readonly directory: string;
  /** For `applyLogged`: the base's history, and the last entry that is known to be committed. */
  readonly logged?: { readonly history: AppliedHistory; readonly commit: LogIndex };
  /** For `applyLogged`: the members' --max-learners. Absent: no learner is refused. */
  readonly learnersMax?: number | undefined;
  /**
   * Uses and maintains the index checkpoint beside `directory`, as a member does. A base is then not
   * read again after it has been loaded. The caller removes the checkpoint.
   */
  readonly hasCheckpoint?: boolean;
}

/**
 * The parts of a backup's manifest that replay needs. The base is the store that replay starts
 * from.
 */
interface Base {
  readonly mark: { readonly index: LogIndex };
  readonly rules: Omit<Manifest["rules"], "release">;
}

const ignore = (): void => {};
/**
 * Replay logs nothing. It would only repeat what the members logged about users and compactions.
 */
const NO_LOG: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore, fatal: ignore };

/**
 * The buckets that `digest` hashes besides the keys. It omits the members, which a restore
 * replaces.
 */
const COMPARED: Readonly<Record<string, Bucket>> = {
  leases: "lease",
  users: "authUsers",
  roles: "authRoles",
  authentication: "auth",
  alarms: "alarm",
};

/** The requests that advance the auth revision. */
const USER_CHANGES = [
  "authDisable",
  "authUserAdd",
  "authUserDelete",
  "authUserChangePassword",
  "authUserGrantRole",
  "authUserRevokeRole",
  "authRoleAdd",
  "authRoleDelete",
  "authRoleGrantPermission",
  "authRoleRevokePermission",
] as const;

/**
 * A store and an applier without a running member, for replaying entries. The quota is off, because
 * it only affects responses; the NOSPACE alarms in the log still apply. Leases don't expire,
 * because expiry is the leader's job, and is in the log.
 */
export class OfflineStore implements Replica {
  readonly #options: OfflineStoreOptions;
  readonly #opened: OpenedStore;
  readonly #applier: Applier;
  readonly #cluster: Cluster;
  readonly #position: { index: LogIndex; term: Term };

  /**
   * Creates a store from a backup's base.
   * @throws errors of `content` and of the engine
   */
  static async open(
    options: OfflineStoreOptions,
    manifest: Base,
    content: AsyncIterable<Buffer>,
  ): Promise<OfflineStore> {
    const { engine, fs, directory } = options;
    await fs.makeDirectory(directory);
    const parts = content[Symbol.asyncIterator]();
    try {
      const source = byteSourceOf(parts, "the base");
      const importing = { takesCompressed: false, onBlock: ignore };
      const backend = options.hasCheckpoint
        ? await openerOfRecords(source, { fs, engine })(directory)
        : await fillStore(engine, {
            directory,
            fill: (importer) => importRecords(source, importer, importing),
          });
      return await OfflineStore.over(options, manifest, backend);
    } catch (error) {
      await parts.return?.();
      await fs.remove(directory, { recursive: true });
      throw error;
    }
  }

  /** Takes over a store that already holds the base, and is open in `options.directory`. */
  static async over(
    options: OfflineStoreOptions,
    manifest: Base,
    backend: Backend,
  ): Promise<OfflineStore> {
    const { logged } = options;
    const { term } = readPosition((bucket, key) => backend.get(bucket, key));
    const position = { index: manifest.mark.index, term };
    const opened = await openStore({
      options: settingsOf(options, manifest),
      backend,
      engineDirectory: options.hasCheckpoint ? options.directory : undefined,
      header: new HeaderEncoder({ clusterId: 0n, memberId: 0n }),
      term: () => term,
      appliedIndex: () => position.index,
      beforeCommit: (put) =>
        writePosition(put, position, logged && encodeHistory(logged.history.build(logged.commit))),
      ...(logged && { sum: logged.history.sum }),
    });
    const cluster = new Cluster({ id: 0n, store: opened.buffered });
    await cluster.load();
    return new OfflineStore(options, { opened, cluster, position });
  }

  private constructor(
    options: OfflineStoreOptions,
    {
      opened,
      cluster,
      position,
    }: { opened: OpenedStore; cluster: Cluster; position: { index: LogIndex; term: Term } },
  ) {
    this.#options = options;
    this.#opened = opened;
    this.#cluster = cluster;
    this.#position = position;
    this.#applier = new Applier({
      opened,
      cluster,
      logger: NO_LOG,
      quota: new Quota(-1, () => 0),
      onQuotaExceeded: ignore,
      onClusterVersion(version) {
        if (!isStorageVersion(version)) return;
        writeStorageVersion(
          (bucket, key, value) => opened.buffered.put(bucket, key, value),
          version,
        );
      },
    });
  }

  get revision(): number {
    return this.#opened.store.currentRevision;
  }

  get compactRevision(): number {
    return this.#opened.store.compactRevision;
  }

  get authRevision(): number {
    return this.#opened.auth.revision;
  }

  get lastJump(): number {
    const { buffered } = this.#opened;
    return readLastJump(buffered.get.bind(buffered));
  }

  get alarms(): readonly etcdserverpb.AlarmMember[] {
    return this.#opened.alarms.list();
  }

  apply(entry: Uint8Array, index: LogIndex): Promise<void> | undefined {
    this.#position.index = index;
    if (entry.length === 0) return undefined;
    try {
      // Replay waits for each compaction. Otherwise old revisions would pile up faster than they
      // go.
      if (this.#applier.apply(decodeProposal(entry), index, false).kind === "compaction") {
        return this.#compactionsDone();
      }
    } catch (error) {
      if (!isRefusal(error)) throw error;
    }
    const { buffered } = this.#opened;
    if (buffered.pressure) return buffered.flush();
    const endsTurn = buffered.isCommitFull || index % replayLimits.entriesPerTurn === 0;
    return endsTurn ? turn(this.#options.clock) : undefined;
  }

  /** Applies a WAL entry. Unlike an archived one, it has a term, and may change the membership. */
  applyLogged(entry: Entry): Promise<void> | undefined {
    const { type, term, index, data } = entry;
    this.#options.logged?.history.applying(entry, this.revision, this.#opened.buffered);
    this.#position.term = term;
    if (type === EntryType.Normal) return this.apply(data, index);
    this.#position.index = index;
    const change = decodeConfChange(type, data);
    assert(change !== undefined && "type" in change, `entry ${index} holds a conf change`);
    changeMembers(this.#cluster, change, this.#options.learnersMax ?? Number.POSITIVE_INFINITY);
    const { buffered } = this.#opened;
    writeConfState(buffered.put.bind(buffered), confStateOf(this.#cluster.members()));
    return undefined;
  }

  /** Commits all that was applied. @returns the engine, which is open until `close` */
  async committed(): Promise<Backend> {
    await this.#compactionsDone();
    await this.#opened.buffered.flush();
    return this.#opened.backend;
  }

  effectOf(entry: Uint8Array): EntryEffect {
    if (entry.length === 0) return "other";
    const { put, deleteRange, txn, other } = decodeProposal(entry);
    // Revoking a lease deletes its keys.
    if (put ?? deleteRange ?? txn ?? other?.leaseRevoke) return "revision";
    if (other?.authEnable) return this.#opened.auth.isEnabled ? "other" : "authEnable";
    return USER_CHANGES.some((request) => other?.[request]) ? "users" : "other";
  }

  /** The origin of a history that begins with this store. */
  origin(signal?: AbortSignal): Promise<Origin> {
    return originOf(this.#opened, signal);
  }

  async digest(): Promise<Record<string, string>> {
    const { store, buffered } = this.#opened;
    await this.#compactionsDone();
    const { hash, compactRevision } = await store.hashKv(0);
    const digest: Record<string, string> = { keys: `${hash} ${compactRevision}` };
    for (const [name, bucket] of Object.entries(COMPARED)) {
      const sha = createHash("sha256");
      for (const [key, value] of await buffered.entries(bucket)) {
        sha.update(`${key.length} ${value.length} `).update(key).update(value);
      }
      digest[name] = sha.digest("hex");
    }
    return digest;
  }

  /** The current state as an etcd snapshot file, which must be read or ended before `close`. */
  async snapshot(): Promise<BoltStream> {
    const { buffered } = this.#opened;
    await this.#compactionsDone();
    return saveSnapshot(verifiedView(await buffered.view()));
  }

  /**
   * Sets the position and the members, which `apply` doesn't maintain, and commits. A member can
   * then start from the store.
   * @param membership undefined keeps the base's members
   * @returns the store's position and members
   */
  async finish(
    position: Position,
    membership: SnapMembership | undefined,
  ): Promise<Position & SnapMembership> {
    const { buffered } = this.#opened;
    const cluster = this.#cluster;
    await this.#compactionsDone();
    if (membership !== undefined) {
      const before = confStateOf(cluster.members());
      // A base from before a restore has the former cluster's members.
      for (const { id } of cluster.members())
        if (!membership.members.some((member) => member.id === id)) cluster.remove(id);
      for (const id of membership.removed) if (!cluster.isRemoved(id)) cluster.remove(id);
      for (const member of membership.members) cluster.put(member);
      const after = confStateOf(cluster.members());
      if (!isDeepStrictEqual(before, after))
        writeConfState((bucket, key, value) => buffered.put(bucket, key, value), after);
    }
    Object.assign(this.#position, position);
    await buffered.flush();
    const members = cluster.members();
    return { ...position, members, removed: cluster.removed(), clusterVersion: cluster.version };
  }

  /**
   * Makes this the first state of a new cluster, and commits. The old members go, and their alarms
   * with them. Only `snapshot` and `close` may follow.
   * @param puts the records of the new cluster
   */
  async beginCluster(position: Position, puts: readonly Put[]): Promise<void> {
    const { buffered } = this.#opened;
    await this.#compactionsDone();
    for (const bucket of ["members", "members_removed", "alarm"] as const)
      for (const [key] of await buffered.entries(bucket)) buffered.delete(bucket, key);
    for (const { bucket, key, value } of puts) buffered.put(bucket, key, value);
    Object.assign(this.#position, position);
    await buffered.flush();
  }

  /** Removes the store's files, unless `keepsFiles`. */
  async close({ keepsFiles = false } = {}): Promise<void> {
    const { watchHub, store, buffered } = this.#opened;
    try {
      watchHub.close();
      await store.close();
      await buffered.close();
    } finally {
      if (!keepsFiles) await this.#options.fs.remove(this.#options.directory, { recursive: true });
    }
  }

  async #compactionsDone(): Promise<void> {
    const error = await this.#opened.store.compactionsDone();
    if (error !== undefined) throw error;
  }
}

function settingsOf({ fs, clock }: OfflineStoreOptions, { rules }: Base): StoreSettings {
  // The store derives its minimum lease TTL from the Raft timing; see `minLeaseTtlSecondsOf`. With
  // an election timeout of one tick, that TTL is one tick, so the tick is set to the wanted TTL.
  const tickMs = rules.minLeaseTtlSeconds * 1000;
  return {
    fs,
    clock,
    logger: NO_LOG,
    metrics: createServerHistograms(),
    heartbeatIntervalMs: tickMs,
    electionTimeoutMs: tickMs,
    ...(rules.persistsLeaseCheckpoints && { leaseCheckpoints: { intervalMs: 0, persist: true } }),
    auth: { tokens: { kind: "none" }, bcryptCost: 0, takesCommonNames: false },
    commitIntervalMs: configLimits.batchIntervalMsDefault,
    commitOpsMax: configLimits.batchOpsDefault,
    bufferedBytesPressure: replayLimits.bufferBytes,
    valueCacheBytes: replayLimits.cacheBytes,
    compactionBatchKeys: configLimits.batchOpsDefault,
    compactionSleepMs: 0,
    // The next flush rejects with the fault.
    onFault: ignore,
  };
}
