// The backup archive as the source of a repair.
//
// A base is a full copy of the store. If the WAL has the base's last entry, the base is used as it
// is. An older base is first brought forward with the archived log, until the WAL can take over.
// Its term and its members then come from the WAL and a .snap file, because the archive records no
// terms, and stores membership changes as empty entries.
import {
  type Archive,
  BackupError,
  type BaseId,
  type OpenReplica,
  proposalFrom,
  Replay,
  readCatalog,
} from "@kvorum/backup";
import type { LogIndex } from "@kvorum/base";
import {
  decodeMembership,
  type SnapMembership,
} from "../../data-dir/snap-files/membership-json.ts";
import { SnapStore } from "../../data-dir/snap-files/snap-store.ts";
import { DiskReserve } from "../../data-dir/snapshot/disk-reserve.ts";
import { compareFingerprints } from "../../data-dir/wal/fingerprints.ts";
import { OfflineStore } from "../offline/offline-store.ts";
import { placeStore } from "../repair/placement.ts";
import { RepairError } from "../repair/repair-error.ts";
import { buildNewStore } from "../repair/replace-store.ts";
import type {
  NewStore,
  Plan,
  PlanContext,
  RepairContext,
  RepairSource,
} from "../repair/sources/source.ts";
import { withoutSecrets } from "./without-secrets.ts";

/** A base, and how far it is replayed. */
interface Start {
  readonly window: string;
  readonly base: BaseId;
  readonly index: LogIndex;
  /** The members at `index`; undefined if the base is at that index, and so has them itself. */
  readonly membership: SnapMembership | undefined;
}

export function archiveSource(archive: Archive): RepairSource {
  const check = (context: PlanContext): Promise<Plan> =>
    planFromArchive(context.signal ? archive.withSignal(context.signal) : archive, context);
  return {
    name: `its backup at ${archive.url}`,
    check,
    fetch: async (context) => (await check(context)).build(context),
  };
}

/**
 * Finds the newest base that the WAL can continue from. If it proves corrupt while the store is
 * built, the next older one is used.
 * @throws RepairError "UNSUITABLE"; errors of the target
 */
export async function planFromArchive(archive: Archive, context: PlanContext): Promise<Plan> {
  const problems = new Set<string>();
  const starts = findStarts(archive, context, problems);
  const next = async (): Promise<Start> => {
    const { value: start } = await starts.next();
    if (start !== undefined) return start;
    throw new RepairError("UNSUITABLE", [...problems].join("; "));
  };
  const first = await next();
  return {
    index: first.index,
    source: sourceName(archive),
    checked: "The archive and the WAL have an entry in common.",
    unchecked: "The base and the log of the archive were not read.",
    async build(building) {
      for (let start = first; ; start = await next()) {
        try {
          return await buildFrom(archive, start, building);
        } catch (error) {
          problems.add(problemOf(error));
        }
      }
    },
  };
}

/**
 * Yields the usable bases of all timelines, newest first. Adds to `problems` why others are
 * unusable.
 */
async function* findStarts(
  archive: Archive,
  context: PlanContext,
  problems: Set<string>,
): AsyncGenerator<Start, undefined> {
  const note = (error: unknown): undefined => void problems.add(problemOf(error));
  const catalog = await readCatalog(archive).catch(note);
  const bases = (catalog?.windows ?? []).flatMap(({ name, bases, problem }) => {
    if (problem !== undefined) note(problem);
    return bases.map((base) => ({ window: name, base }));
  });
  if (catalog !== undefined && bases.length === 0) problems.add("it has no base");
  for (const { window, base } of bases.sort((left, right) => right.base.index - left.base.index)) {
    context.signal?.throwIfAborted();
    const start = await examine(archive, context, { window, base }).catch(note);
    if (start !== undefined) yield start;
  }
}

async function examine(
  archive: Archive,
  context: PlanContext,
  { window, base }: Pick<Start, "window" | "base">,
): Promise<Start> {
  const { wal } = context;
  if (base.index >= wal.base.index) {
    const { fingerprint } = await archive.readManifest(window, base);
    await requireInWal(context, window, { index: base.index, fingerprint });
    return { window, base, index: base.index, membership: undefined };
  }
  const { index, membership } = await firstKnownMembership(context);
  // The WAL has no entry at its base, where a restored cluster's begins.
  const proposal = await proposalFrom(archive, window, Math.max(index, wal.base.index + 1));
  if (proposal === undefined) {
    throw new RepairError(
      "UNSUITABLE",
      `${window} ends before index ${index}, which the WAL needs`,
    );
  }
  await requireInWal(context, window, proposal);
  return { window, base, index, membership };
}

/**
 * Throws unless the WAL has this proposal. Cluster ids, indexes and terms can all repeat after a
 * restore, so only a common proposal proves that the archive shares the WAL's history.
 */
async function requireInWal(
  { fs, dataDir, wal }: PlanContext,
  window: string,
  { index, fingerprint: hash }: { readonly index: LogIndex; readonly fingerprint: string },
): Promise<void> {
  const term = wal.termAt(index);
  if (term === undefined) {
    const what = `${window} has a base beyond the WAL, which ends at index ${wal.lastIndex}`;
    throw new RepairError("UNSUITABLE", what);
  }
  const log = { fs, directory: dataDir.walDirectory, normalize: withoutSecrets };
  if ((await compareFingerprints(log, [{ index, term, hash }])) === "same") return;
  throw new RepairError("UNSUITABLE", `${window} has other entries than the WAL: another history`);
}

/**
 * Reads the members from the oldest readable .snap file that has a snapshot record in the WAL. Also
 * returns the first index in the WAL at which the cluster had those members.
 */
async function firstKnownMembership({ fs, dataDir, wal }: PlanContext) {
  const snaps = new SnapStore({ fs, directory: dataDir.snapDirectory });
  const snapshot = await snaps.loadOldest(wal.snapshots);
  if (snapshot === undefined) {
    const what = `no .snap file in ${dataDir.snapDirectory} names the members for an older base`;
    throw new RepairError("UNSUITABLE", what);
  }
  const index = wal.lastMembershipChange(snapshot.metadata.index) ?? wal.base.index;
  return { index, membership: decodeMembership(snapshot.data) };
}

async function buildFrom(
  archive: Archive,
  start: Start,
  context: RepairContext,
): Promise<NewStore> {
  const { fs, clock, engine, warn, wal, dataDir, signal, onProgress } = context;
  const { window, base, index, membership } = start;
  const position = { index, term: wal.termAt(index)! };
  const reserve = new DiskReserve(fs, dataDir.memberDirectory);
  const admitted = (content: AsyncIterable<Buffer>) =>
    reserve.guardChunks(content, () => signal?.throwIfAborted());
  const open = async (directory: string) => {
    const openReplica: OpenReplica<OfflineStore> = (manifest, content) =>
      OfflineStore.open(
        { engine, fs, clock, directory, hasCheckpoint: true },
        manifest,
        admitted(content),
      );
    const replay = await Replay.open(
      {
        archive,
        openReplica,
        onProgress({ step, done, total }) {
          signal?.throwIfAborted();
          if (step === "base") onProgress(done, total);
        },
      },
      window,
      base,
    );
    try {
      await replay.run({ revision: 0, index }, 0);
      placeStore(wal, await replay.replica.finish(position, membership));
    } catch (error) {
      await replay.replica.close();
      throw error;
    }
    await replay.replica.close({ keepsFiles: true });
    return engine.open({ directory, warn });
  };
  const head = { ...position, members: [], removed: [], clusterVersion: undefined };
  return buildNewStore(context, { head, placement: "within", source: sourceName(archive) }, open);
}

function sourceName({ url }: Archive): string {
  return `the backup at ${url}`;
}

/**
 * The message of an error in the archive's content, which rules out only one base. Any other error,
 * such as the target's, is rethrown.
 */
function problemOf(error: unknown): string {
  if (error instanceof BackupError || error instanceof RepairError) return error.message;
  throw error;
}
