// Salvages a store that has lost data. The store no longer equals the result of its log, so it
// starts a new history, as a restore does:
//
//   what is left, with stand-ins --> apply the WAL --> drop the stand-ins, raise the revision
//
// A stand-in is a placeholder for a lost record, with the same revisions and version. It makes the
// WAL's transactions compare as they originally did.
import { randomBytes, randomUUID } from "node:crypto";
import { join } from "node:path";
import { authpb, leasepb } from "@kvorum/api";
import type { Backend, Bucket, Remnant, View } from "@kvorum/backends";
import { recordStream } from "@kvorum/backends/recordstream";
import {
  bigintToBytes,
  bytesToLatin1,
  type Clock,
  equalBytes,
  latin1ToBytes,
  utf8,
} from "@kvorum/base";
import {
  encodeKeyValue,
  encodeRevisionKey,
  KeyValueReader,
  revisionKeyMain,
  storedNumber,
} from "@kvorum/mvcc";
import { REPLAY_PREFIX, removeTemporary } from "../../boot/remove-leftovers.js";
import { writePosition } from "../../data-dir/position.js";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.js";
import { foundingPuts } from "../../data-dir/snapshot/restore-snapshot.js";
import { ROOT } from "../../state-machine/auth/auth-info.js";
import type { InstallContext } from "../../state-machine/store/install-snapshot.js";
import { replayLimits } from "../offline/limits.js";
import { OfflineStore } from "../offline/offline-store.js";
import type { CompletedStore } from "./complete-store.js";
import { type Content, viewOf } from "./content.js";
import { keepAuthentication } from "./keep-authentication.js";
import { type Chains, followChains, type LostRevisions } from "./lost-revisions.js";
import type { SalvageLog } from "./salvage-log.js";
import { type Records, recordsIn, surveyStore } from "./survey.js";

/** What a salvage gives up, and what it does about that. */
export interface Losses extends LostRevisions {
  /** The keys whose newest record is lost. */
  readonly dropped: readonly { readonly key: Uint8Array; readonly revision: number }[];
  /** The other buckets that have lost records. `keys` are those of the corrupt records, as read. */
  readonly buckets: readonly { readonly bucket: Bucket; readonly keys: readonly Uint8Array[] }[];
  /** The lost leases that keys still refer to. They are granted again, with this TTL. */
  readonly leases: { readonly ids: readonly bigint[]; readonly ttlSeconds: number };
  readonly log: Pick<SalvageLog, "gap" | "damage" | "count">;
  readonly isAuthenticationAssumed: boolean;
  /** The new password of the user root, if that user was lost. */
  readonly rootPassword: string | undefined;
  /** The first revision of the new history. All earlier ones are compacted. */
  readonly revision: number;
}

/**
 * How far the revision is raised, so that no client has seen a revision of the new history.
 * Source: etcd's advice for a restore.
 */
const BUMP = 1_000_000_000;
/**
 * The TTL of a lost lease, whose real one is unknown. It is long, because a short one could expire
 * between two renewals, and delete its keys.
 */
const LEASE_TTL_SECONDS = 3_600;

interface Parts {
  readonly store: CompletedStore;
  readonly log: SalvageLog;
  readonly cluster: NewCluster;
}

/**
 * Builds the new history's content in a temporary store, and passes it to `use`. The temporary
 * store is removed when `use` has settled.
 */
export async function withNewHistory<Result>(
  context: InstallContext & { readonly clock: Clock },
  { store, log, cluster }: Parts,
  use: (losses: Losses, content: View) => Promise<Result>,
): Promise<Result> {
  const { fs, engine, clock, dataDir } = context;
  const { base, incomplete } = store;
  const chains = await followChains(store);
  const buckets = new Map([...store.buckets].map(([name, records]) => [name, new Map(records)]));
  const { isAssumed, root } = await keepAuthentication(buckets, { incomplete, log });
  const hasAllLeases = !incomplete.includes("lease");
  const ids = hasAllLeases ? [] : grantLostLeases(buckets.get("lease")!, chains);
  const position = base.position ?? { index: 0, term: 0 };
  writePosition((name, key, value) => buckets.get(name)!.set(bytesToLatin1(key), value), position);
  const standIn = randomBytes(16);
  const revisions = () => withStandIns(store, chains, standIn);
  await removeTemporary(fs, dataDir.snapDirectory);
  const directory = join(dataDir.snapDirectory, REPLAY_PREFIX + randomUUID());
  const copy = await OfflineStore.open(
    { engine, fs, clock, directory },
    { mark: position, rules: replayLimits.defaultRules },
    recordStream(viewOf({ buckets, revisions }), "none").chunks,
  );
  try {
    for await (const { data, index } of log.entries()) await copy.apply(data, index);
    const backend = await copy.committed();
    const user = backend.get("authUsers", utf8(ROOT));
    const isRootNew = root && user && equalBytes(authpb.User.decode(user).password, root.hash);
    // Each lost entry may have made a revision.
    const latest = copy.revision + (log.gap ? log.gap.last - log.gap.first + 1 : 0);
    const { dropped, content } = await foundingContent(backend, { standIn, cluster, latest });
    const losses: Losses = {
      superseded: chains.superseded + countStandIns(chains) - dropped.length,
      unknown: chains.unknown,
      dropped,
      buckets: incomplete.flatMap((bucket) => {
        const damaged = base.buckets.get(bucket)?.damaged;
        return damaged ? { bucket, keys: [...damaged].map((key) => latin1ToBytes(key)) } : [];
      }),
      leases: { ids, ttlSeconds: LEASE_TTL_SECONDS },
      log,
      isAuthenticationAssumed: isAssumed && backend.get("auth", utf8("authEnabled"))?.[0] === 1,
      rootPassword: isRootNew ? root.password : undefined,
      revision: latest + BUMP,
    };
    return await use(losses, viewOf(content));
  } finally {
    await copy.close();
  }
}

/** Grants again each lease that a key refers to, but that is lost. The key would never expire. */
function grantLostLeases(leases: Records, { newest }: Chains): bigint[] {
  const ids: bigint[] = [];
  for (const { lease: ID } of newest.values()) {
    const key = bytesToLatin1(bigintToBytes(ID));
    if (ID === 0n || leases.has(key)) continue;
    leases.set(key, leasepb.Lease.encode({ ID, TTL: LEASE_TTL_SECONDS, RemainingTTL: 0 }).finish());
    ids.push(ID);
  }
  return ids;
}

function countStandIns({ newest }: Chains): number {
  return [...newest.values()].filter(({ damagedId }) => damagedId !== undefined).length;
}

async function* withStandIns(
  store: Content,
  { newest, lastMain }: Chains,
  value: Uint8Array,
): AsyncIterable<Remnant> {
  const heads = [...newest.values()].filter(({ damagedId }) => damagedId !== undefined);
  const byId = new Map(heads.map((head) => [head.damagedId, head]));
  let main = 1;
  for await (const remnant of store.revisions()) {
    if (remnant.kind === "gap") continue;
    const head = remnant.kind === "damaged" ? byId.get(bytesToLatin1(remnant.key)) : undefined;
    if (head !== undefined) {
      const fields = { ...head, key: latin1ToBytes(head.name), modRevision: head.main, value };
      yield { kind: "record", key: remnant.key, value: encodeKeyValue(fields) };
    } else if (remnant.kind === "record") yield remnant;
    else continue;
    main = revisionKeyMain(remnant.key);
  }
  // If the last revisions are lost, an empty record restores the store's revision. The WAL's
  // entries must get their original revisions, since later transactions compare them.
  if (main < lastMain)
    yield { kind: "record", key: encodeRevisionKey(lastMain, 0), value: new Uint8Array(0) };
}

/** The content of the new history's store, and the keys that are left out of it. */
async function foundingContent(
  backend: Backend,
  parts: { readonly standIn: Uint8Array; readonly cluster: NewCluster; readonly latest: number },
): Promise<{ readonly dropped: Losses["dropped"]; readonly content: Content }> {
  const { standIn, cluster, latest } = parts;
  const copy = await surveyStore("the copy", (name) => readAll(backend, name));
  const reader = new KeyValueReader();
  const lost = new Map<string, number>();
  for await (const { value } of readAll(backend, "key")) {
    const name = reader.read(value).keyText();
    // A key is lost if its newest value is a stand-in's. A put with ignore_value copies that value.
    if (equalBytes(reader.value(), standIn)) lost.set(name, lost.get(name) ?? reader.modRevision);
    else lost.delete(name);
  }
  const buckets = new Map([...copy.buckets].map(([name, { records }]) => [name, records]));
  // The old members and alarms are dropped. A CORRUPT alarm would refuse all requests, and NOSPACE
  // is raised again if it still applies.
  for (const name of ["members", "members_removed", "alarm"] as const) buckets.get(name)!.clear();
  buckets.get("meta")!.delete("confState");
  // The auth revision is raised too, which invalidates old tokens. A lost change may have revoked
  // their rights.
  const auth = buckets.get("auth")!;
  const authRevision = storedNumber(auth.get("authRevision"), "auth/authRevision");
  auth.set("authRevision", bigintToBytes(BigInt(authRevision + BUMP)));
  const puts = foundingPuts({ markCompacted: true, bumpRevision: BUMP }, cluster, latest);
  for (const { bucket, key, value } of puts) buckets.get(bucket)?.set(bytesToLatin1(key), value);
  async function* revisions(): AsyncIterable<Remnant> {
    for await (const record of readAll(backend, "key")) {
      if (!lost.has(reader.read(record.value).keyText())) yield record;
    }
    for (const { bucket, key, value } of puts)
      if (bucket === "key") yield { kind: "record", key, value };
  }
  const dropped = [...lost].map(([name, revision]) => ({ key: latin1ToBytes(name), revision }));
  return { dropped, content: { buckets, revisions } };
}

async function* readAll(backend: Backend, bucket: Bucket) {
  const view = await backend.view();
  try {
    yield* recordsIn(view.scan(bucket));
  } finally {
    await view.close();
  }
}
