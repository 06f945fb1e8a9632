// The reasons to refuse an etcd directory. Nothing here writes.

import { hexId, REPLACE_MEMBER } from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.ts";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { bySnapshot } from "../../data-dir/foreign-data.ts";
import { EMPTY_STORE, judge } from "../../data-dir/judge/judge.ts";
import { newestSnapshotIndex, startFor } from "../../data-dir/judge/wal-summary.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { missingDatabase, receivedDatabasePath } from "../../data-dir/stores/received-marks.ts";
import { changeMembers } from "../../replication/membership/change-members.ts";
import { firstResponse } from "../../replication/peer/first-response.ts";
import { etcdVersion, majorMinor, minorOf } from "../../shared/config/version.ts";
import { AUTH_PATCH_MIN, checksTooLittle } from "../../state-machine/auth/old-etcd.ts";
import { membershipDifference } from "./check-membership.ts";
import { checkPermissions } from "./check-permissions.ts";
import { checkV2Store } from "./check-v2-store.ts";
import type { EtcdDatabase } from "./etcd-database.ts";
import { eventsOf, type LogSummary, summarizeLog } from "./log-summary.ts";
import type { StoreState } from "./store-state.ts";

/**
 * How long a peer may take to tell its version. A member that is itself adopting accepts the
 * connection and never responds, so this adds to the start. etcd responds from memory.
 */
const PEER_VERSION_TIMEOUT_MS = 3_000;

export interface CheckOptions
  extends Pick<MemberOptions, "fs" | "clock" | "engine" | "logger" | "learnersMax" | "signal"> {
  readonly peerClient: Pick<MemberOptions["peerClient"], "getVersion">;
  /** "reversible" refuses etcd 3.5. */
  readonly scope: "reversible" | "any";
}

/** The oldest etcd that can share a cluster with Kvorum, and take a member back. */
const MIXED_MINOR_MIN = 6;

/**
 * @returns the cluster version, "X.Y.0", or empty if the cluster has not agreed on one
 * @throws StorageError with the remedy
 */
export async function checkAdoptable(
  options: CheckOptions,
  paths: DataDirPaths,
  database: EtcdDatabase,
): Promise<string> {
  const { position, cluster, storageVersion } = database;
  // 3.4 stores no term, and its index lags behind its data, so the log can't be replayed from it.
  if (position.index > 0 && position.term === 0) throw tooOld(options);
  refuseNewer(storageVersion);
  const log = await summarizeLog(
    { fs: options.fs, dataDir: paths },
    // `openEtcdDatabase` has chosen among the received snapshots.
    { applied: position.index, chooseStart: (snapshots) => startFor(snapshots, position.index) },
  );
  // The leader proposes a version only when all members run it, so an uncommitted one counts.
  const version = eventsOf(log, "clusterVersion").at(-1)?.version ?? cluster.version;
  checkVersion(options, version);
  const downgrade = eventsOf(log, "downgrade").at(-1)?.target ?? cluster.downgrade.targetVersion;
  if (downgrade !== "" && minorOf(downgrade) < MIXED_MINOR_MIN) {
    const what = `the cluster is being downgraded to ${majorMinor(downgrade)}`;
    throw refusal(`${what}. Start etcd, and run etcdctl downgrade cancel`);
  }
  checkLogFits(paths, database, log);
  const sources = await checkV2Store(options, { paths, position, log, minor: minorOf(version) });
  if (minorOf(version) < 7) {
    const { learnersMax } = options;
    const difference = membershipDifference({ ...sources, store: database, learnersMax });
    if (difference !== undefined) {
      const remedy = `To get new records, ${bySnapshot(options.engine.name)}`;
      throw refusal(`its membership records disagree: ${difference}. ${remedy}`);
    }
    const { isAuthEnabled, disputed } = await checkPermissions({
      ...options,
      dataDir: paths,
      database,
      log,
    });
    if (disputed !== undefined) {
      throw refusal(
        `entry ${disputed.index}, which only the WAL has, is a transaction for which the user ` +
          `${JSON.stringify(disputed.username)} lacks a permission. An etcd before ` +
          `3.6.${AUTH_PATCH_MIN} may have acknowledged it, and Kvorum would not apply it. Start ` +
          "etcd with its cluster, stop the writers, and then stop etcd with SIGTERM",
      );
    }
    if (isAuthEnabled || minorOf(version) < MIXED_MINOR_MIN) {
      refuseOldPeers(await askPeerVersions(options, database, log), { isAuthEnabled });
    }
  }
  return version;
}

function checkVersion(options: CheckOptions, version: string): void {
  refuseNewer(version);
  const minor = minorOf(version);
  // A cluster has 3.0 until all its members have told their versions.
  if (minor > 0 && minor < 5) throw tooOld(options);
  if (minor >= MIXED_MINOR_MIN || options.scope === "any") return;
  const found = minor === 0 ? "its cluster has no version yet, and may run" : "its cluster runs";
  throw refusal(
    `${found} etcd 3.5, to which there is no way back. Save a snapshot, stop all members, and ` +
      "start each with --adopt-etcd-data (adopt-etcd-data: true in a configuration file); or " +
      "upgrade to etcd 3.6 first",
  );
}

function tooOld({ engine }: CheckOptions): StorageError {
  const remedy = `Upgrade to etcd 3.5 or later; or ${bySnapshot(engine.name)}`;
  return refusal(`its cluster runs etcd 3.4 or older. ${remedy}`);
}

function refuseNewer(version: string): void {
  if (minorOf(version) <= minorOf(etcdVersion)) return;
  throw refusal(
    `its data has version ${JSON.stringify(version)}. Downgrade the cluster to etcd ` +
      `${majorMinor(etcdVersion)} first (etcdctl downgrade enable)`,
  );
}

/** The member's start judges them again, but by then the directory is no longer etcd's. */
function checkLogFits(
  paths: DataDirPaths,
  { position, cluster }: StoreState,
  log: LogSummary,
): void {
  const { index, term } = position;
  const ids = [...cluster.members().map(({ id }) => id), ...cluster.removed()];
  const store = { ...EMPTY_STORE, position, members: new Set(ids.map(hexId)) };
  const { objections } = judge({ paths, store, wal: log });
  const foreign = objections.find(({ kind }) => kind === "foreignWal");
  if (foreign !== undefined) throw foreign.error;
  // The judge's remedy is a repair, which etcd's directory can't have.
  if (objections.some(({ kind }) => kind === "storeLost"))
    throw missingDatabase(receivedDatabasePath(paths, newestSnapshotIndex(log)));
  if (log.termAt(index) === term) return;
  // A follower of etcd may apply committed entries before its own WAL has them.
  throw refusal(
    `the database is at entry ${index} of term ${term}, which the log in ${paths.walDirectory} ` +
      "lacks. Check --wal-dir. If etcd was killed, let it catch up with its cluster and stop it " +
      `with SIGTERM; if it can't, ${REPLACE_MEMBER}`,
  );
}

interface PeerVersion {
  readonly url: string;
  readonly version: string;
}

/** Those of the other members that respond. */
async function askPeerVersions(
  { peerClient, clock, signal, learnersMax }: CheckOptions,
  { cluster, position }: StoreState,
  log: LogSummary,
): Promise<PeerVersion[]> {
  for (const { index, change } of eventsOf(log, "confChange")) {
    if (index > position.index) changeMembers(cluster, change, learnersMax);
  }
  const ask = async (url: string, ended: AbortSignal) => {
    const target = { url, timeoutMs: PEER_VERSION_TIMEOUT_MS, signal: ended };
    return { url, version: (await peerClient.getVersion(target)).server };
  };
  const others = cluster.members().filter(({ id }) => id !== log.ids.memberId);
  const results = await Promise.all(
    others.map(({ peerUrls }) => firstResponse(peerUrls, ask, { clock, signal })),
  );
  signal?.throwIfAborted();
  return results.filter((result) => result !== undefined);
}

/** These versions of etcd apply some requests differently, so their data and Kvorum's would diverge. */
function refuseOldPeers(
  peers: readonly PeerVersion[],
  { isAuthEnabled }: { readonly isAuthEnabled: boolean },
): void {
  const safe = isAuthEnabled ? `3.6.${AUTH_PATCH_MIN}` : "3.6";
  const old = peers.find(({ version }) => {
    return minorOf(version) < MIXED_MINOR_MIN || (isAuthEnabled && checksTooLittle(version));
  });
  if (old === undefined) return;
  throw refusal(
    `the member at ${old.url} still runs etcd ${JSON.stringify(old.version)}, which can't share a ` +
      `cluster with Kvorum${isAuthEnabled ? " while authentication is on" : ""}. Stop all members ` +
      `first; or upgrade to etcd ${safe}, which can`,
  );
}

function refusal(message: string): StorageError {
  return new StorageError("INVALID", message);
}
