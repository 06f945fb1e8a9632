import { normalize } from "node:path";
import type { DirectoryLock, Engine } from "@kvorum/backends";
import type { ClusterId, FileSystem, MemberId } from "@kvorum/base";
import { goQuote } from "@kvorum/base";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import { clusterId, memberId } from "../../shared/cluster/ids.ts";
import { parseInitialCluster, verifyBootstrap } from "../../shared/config/initial-cluster.ts";
import { parseListenUrls } from "../../shared/config/listen-url.ts";
import { findUrlMismatch } from "../../shared/discovery/url-mismatch.ts";
import { dataDirPaths, pathWithin, restoringPath } from "../data-dir-paths.ts";
import { StorageError } from "../storage-error.ts";
import { LOST_AND_FOUND } from "../stores/unnamed-stores.ts";
import { unfinishedRestore } from "../unfinished-restore.ts";
import { isNoLogData } from "../wal/open-log.ts";
import type { SnapshotProgress } from "./save-snapshot.ts";

/** It is hashed into the id of a cluster that jumps. Kvorum 0.5.0 took 1,000,000,000 for its bump. */
const JUMP_CLUSTER_SALT = 1_000_000_001n;

/** The flags of `etcdutl snapshot restore`, and the engine to restore into. */
export interface RestoreOptions {
  readonly fs: FileSystem;
  /** Path of the snapshot. */
  readonly file: string;
  readonly engine: Engine;
  readonly name: string;
  /** Must be absent or empty. */
  readonly dataDir: string;
  /** Must be absent or empty; undefined means inside the data dir. */
  readonly walDir?: string | undefined;
  /** "name=url,name=url" */
  readonly initialCluster: string;
  readonly initialClusterToken: string;
  readonly initialAdvertisePeerUrls: readonly string[];
  /** Accept a file without a hash, such as the db of a data dir, or with a wrong one. */
  readonly skipHashCheck: boolean;
  /** How far the latest revision is raised; 0 leaves it. Not without `markCompacted`. */
  readonly bumpRevision: number;
  /** Marks the raised revision as compacted. Not without `bumpRevision`. */
  readonly markCompacted: boolean;
  /**
   * The cluster's first leader takes a new revision from its clock; not with `bumpRevision`. The
   * cluster gets an id of its own, which keeps out members that etcdutl or Kvorum 0.5.0 restored.
   */
  readonly jumps?: boolean;
  /** The time of the restore. The jump takes it if the leader's clock is behind it, or wrong. */
  readonly wallMs?: number;
  readonly onProgress?: SnapshotProgress;
  /** As `openDataDir`'s: a simulated file system needs none. */
  readonly lock?: (directory: string) => Promise<DirectoryLock>;
}

/** The cluster that a restored member will be part of. */
export interface NewCluster {
  /** Ascending by id. */
  readonly members: readonly ClusterMember[];
  readonly self: MemberId;
  readonly id: ClusterId;
}

/**
 * Checks the options, those of etcdutl in its order and with its texts, up to the snapshot itself.
 * @throws StorageError "INVALID" | "EXISTS"; nothing is changed
 */
export async function checkRestoreOptions(options: RestoreOptions): Promise<NewCluster> {
  if (options.bumpRevision > 0 !== options.markCompacted) {
    throw invalid("--mark-compacted required if --revision-bump > 0");
  }
  if (!Number.isSafeInteger(options.bumpRevision)) {
    throw invalid(`--bump-revision ${options.bumpRevision} is not an integer below 2^53`);
  }
  if (!options.engine.capabilities.persistent) {
    const { name } = options.engine;
    throw invalid(`the storage engine "${name}" keeps nothing on the disk: restore into another`);
  }
  refuseRemovedLog(options);
  const cluster = await planCluster(options);
  await requireEmptyDirectories(options);
  return cluster;
}

/** The restore removes the one directory, and a leader's snapshot the other. */
function refuseRemovedLog({ dataDir, walDir }: RestoreOptions): void {
  if (walDir === undefined) return;
  for (const directory of [restoringPath(dataDir), dataDirPaths(dataDir).engineDirectory]) {
    if (pathWithin({ directory, path: walDir }) === undefined) continue;
    throw invalid(
      `--wal-dir ${walDir} would be removed with ${directory}: choose a path outside it`,
    );
  }
}

async function planCluster(options: RestoreOptions): Promise<NewCluster> {
  const advertised = parseListenUrls(options.initialAdvertisePeerUrls);
  if (advertised.kind === "error") throw invalid(advertised.message);
  const initial = parseInitialCluster(options.initialCluster);
  if (initial.kind === "error") {
    // The server names the step before the fault, etcdutl does not.
    throw invalid(initial.message.replace(/^error setting up initial cluster: /, ""));
  }
  const own = initial.members.find(({ name }) => name === options.name)?.peerUrls ?? [];
  const fault = verifyBootstrap({
    mismatch: await findUrlMismatch(advertised.value, own),
    name: options.name,
    advertisePeerUrls: advertised.value,
    members: initial.members,
  });
  if (fault !== undefined) throw invalid(fault);
  const members = initial.members.map(({ name, peerUrls }): ClusterMember => {
    const urls = peerUrls.map((url) => url.href);
    const id = memberId(urls, options.initialClusterToken);
    return { id, peerUrls: urls, isLearner: false, name, clientUrls: [] };
  });
  members.sort((left, right) => (left.id < right.id ? -1 : 1));
  const self = members.find((member) => member.name === options.name)!;
  const ids = members.map((member) => member.id);
  if (options.jumps) ids.push(JUMP_CLUSTER_SALT);
  return { members, self: self.id, id: clusterId(ids) };
}

/**
 * Both directories must be absent or empty; a fresh volume's lost+found does not count.
 * @throws StorageError "EXISTS"
 */
export async function requireEmptyDirectories({
  fs,
  dataDir,
  walDir,
}: RestoreOptions): Promise<void> {
  if (!(await holdsOnly(fs, dataDir, (name) => name === LOST_AND_FOUND))) {
    const { isDirectory } = (await fs.stat(dataDir)) ?? {};
    const reason = isDirectory ? await unfinishedRestore(fs, dataDir) : undefined;
    const refusal = `data-dir ${goQuote(dataDir)} not empty or could not be read`;
    const message = reason === undefined ? refusal : `${refusal}: ${reason}`;
    throw new StorageError("EXISTS", message, { path: dataDir });
  }
  if (walDir === undefined) return;
  // "new/../wal" leads nowhere until the restore has made "new".
  for (const path of [walDir, normalize(walDir)]) {
    if (await holdsOnly(fs, path, isNoLogData)) continue;
    throw new StorageError("EXISTS", `wal-dir ${goQuote(walDir)} exists`, { path: walDir });
  }
}

async function holdsOnly(
  fs: FileSystem,
  path: string,
  isAllowed: (name: string) => boolean,
): Promise<boolean> {
  const found = await fs.stat(path);
  return found === undefined || (found.isDirectory && (await fs.list(path)).every(isAllowed));
}

function invalid(message: string): StorageError {
  return new StorageError("INVALID", message);
}
