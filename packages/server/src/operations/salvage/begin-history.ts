// Salvages a store that has lost data. The store no longer equals the result of its log, so it
// starts a new history, as a restore does:
//
//   what is left --> apply the WAL --> close authentication, raise the revision
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { leasepb } from "@kvorum/api";
import type { Backend, Bucket, Remnant, View } from "@kvorum/backends";
import { recordStream } from "@kvorum/backends/recordstream";
import { bigintToBytes, bytesToLatin1, latin1ToBytes } from "@kvorum/base";
import { encodeRevisionKey, revisionKeyMain } from "@kvorum/mvcc";
import { removeTemporary } from "../../boot/remove-leftovers.ts";
import { SNAP_FILES } from "../../data-dir/data-dir-paths.ts";
import {
  jumpAt,
  jumpPuts,
  type RevisionJump,
  targetOf,
  wrongClockText,
} from "../../data-dir/revision-jump.ts";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.ts";
import { foundingPuts } from "../../data-dir/snapshot/restore-snapshot.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { writePosition } from "../../data-dir/stores/position.ts";
import type { InstallContext } from "../../state-machine/store/install-snapshot.ts";
import { replayLimits } from "../offline/limits.ts";
import { OfflineStore } from "../offline/offline-store.ts";
import {
  type ClosedAuthentication,
  type Evidence,
  prepareAuthentication,
} from "./close-authentication.ts";
import { type Content, viewOf } from "./content.ts";
import { followChains, type LostRevisions } from "./lost-revisions.ts";
import type { SalvageLog } from "./salvage-log.ts";
import { type Records, recordsIn, surveyStore } from "./survey.ts";

/** What a salvage gives up, and what it does about that. */
export interface Losses extends LostRevisions {
  /** The other buckets that have lost records. `keys` are hints from the damaged ones. */
  readonly buckets: readonly { readonly bucket: Bucket; readonly keys: readonly Uint8Array[] }[];
  /** The lost leases that keys still refer to. They are granted again, with this TTL. */
  readonly leases: { readonly ids: readonly bigint[]; readonly ttlSeconds: number };
  readonly log: Pick<SalvageLog, "gap" | "damage" | "count">;
  readonly authentication: ClosedAuthentication;
  /** The first revision of the new history. All earlier ones are compacted. */
  readonly revision: number;
}

/**
 * The TTL of a lost lease, whose real one is unknown. It is long, because a short one could expire
 * between two renewals, and delete its keys.
 */
const LEASE_TTL_SECONDS = 3_600;

/**
 * Builds the new history's content in a temporary store, and passes it to `use`. The temporary
 * store is removed when `use` has settled.
 * @throws StorageError "INVALID" if the clock is not credible
 */
export async function withNewHistory<Result>(
  context: InstallContext,
  { cluster, ...evidence }: Evidence & { readonly cluster: NewCluster },
  use: (losses: Losses, content: View) => Promise<Result>,
): Promise<Result> {
  const { fs, engine, dataDir } = context;
  const { store, log, clock } = evidence;
  const { base, incomplete } = store;
  const { leases, lastMain, ...lostRevisions } = await followChains(store);
  const buckets = new Map([...store.buckets].map(([name, records]) => [name, new Map(records)]));
  const closeAuthentication = await prepareAuthentication(buckets, evidence);
  const ids = grantLostLeases(buckets.get("lease")!, leases);
  const position = base.position ?? { index: 0, term: 0 };
  writePosition((name, key, value) => buckets.get(name)!.set(bytesToLatin1(key), value), position);
  const revisions = () => revisionsUpTo(store, lastMain);
  await removeTemporary(fs, dataDir.snapDirectory);
  const directory = join(dataDir.snapDirectory, SNAP_FILES.replay + randomUUID());
  const copy = await OfflineStore.open(
    { engine, fs, clock, directory },
    { mark: position, rules: replayLimits.defaultRules },
    recordStream(viewOf({ buckets, revisions }), "none").chunks,
  );
  try {
    for await (const { data, index } of log.entries()) await copy.apply(data, index);
    // Each lost entry may have made a revision.
    const replayed = copy.revision + (log.gap ? log.gap.last - log.gap.first + 1 : 0);
    const backend = await copy.committed();
    const jump = jumpAt([clock.wallMs()], backend.get.bind(backend));
    if (jump === undefined) {
      const text = `${wrongClockText(clock.wallMs())}, and run the command again`;
      throw new StorageError("INVALID", `${text}. Nothing was changed`);
    }
    const revision = targetOf(jump, Math.max(replayed, evidence.knownRevision));
    const content = await foundingContent(backend, { cluster, jump, revision });
    const losses: Losses = {
      ...lostRevisions,
      buckets: incomplete.flatMap((bucket) => {
        const damaged = base.buckets.get(bucket)?.damaged;
        return damaged ? { bucket, keys: [...damaged].map((key) => latin1ToBytes(key)) } : [];
      }),
      leases: { ids, ttlSeconds: LEASE_TTL_SECONDS },
      log,
      authentication: closeAuthentication(content.buckets),
      revision,
    };
    return await use(losses, viewOf(content));
  } finally {
    await copy.close();
  }
}

/** Grants again each lease that a key refers to, but that is lost. The key would never expire. */
function grantLostLeases(leases: Records, used: ReadonlySet<bigint>): bigint[] {
  const ids: bigint[] = [];
  for (const ID of used) {
    const key = bytesToLatin1(bigintToBytes(ID));
    if (ID === 0n || leases.has(key)) continue;
    leases.set(key, leasepb.Lease.encode({ ID, TTL: LEASE_TTL_SECONDS, RemainingTTL: 0 }).finish());
    ids.push(ID);
  }
  return ids;
}

async function* revisionsUpTo(store: Content, lastMain: number): AsyncIterable<Remnant> {
  let main = 1;
  for await (const remnant of store.revisions()) {
    if (remnant.kind !== "record") continue;
    yield remnant;
    main = revisionKeyMain(remnant.key);
  }
  // If the last revisions are lost, an empty record restores the store's revision. The WAL's
  // entries must get their original revisions, since later transactions compare them.
  if (main < lastMain)
    yield { kind: "record", key: encodeRevisionKey(lastMain, 0), value: new Uint8Array(0) };
}

/** The content of the new history's store. */
async function foundingContent(
  backend: Backend,
  { cluster, jump, revision }: { cluster: NewCluster; jump: RevisionJump; revision: number },
): Promise<Content> {
  const copy = await surveyStore("the copy", (name) => readAll(backend, name));
  const buckets = new Map([...copy.buckets].map(([name, { records }]) => [name, records]));
  // The old members and alarms are dropped. A CORRUPT alarm would refuse all requests, and NOSPACE
  // is raised again if it still applies.
  for (const name of ["members", "members_removed", "alarm"] as const) buckets.get(name)!.clear();
  buckets.get("meta")!.delete("confState");
  const puts = [...foundingPuts(cluster, revision), ...jumpPuts(jump, revision)];
  for (const { bucket, key, value } of puts) buckets.get(bucket)?.set(bytesToLatin1(key), value);
  async function* revisions(): AsyncIterable<Remnant> {
    yield* readAll(backend, "key");
    for (const { bucket, key, value } of puts)
      if (bucket === "key") yield { kind: "record", key, value };
  }
  return { buckets, revisions };
}

async function* readAll(backend: Backend, bucket: Bucket) {
  const view = await backend.view();
  try {
    yield* recordsIn(view.scan(bucket));
  } finally {
    await view.close();
  }
}
