import { ApiError, type DecodedProposal, decodeProposal, mvccpb } from "@kvorum/api";
import { bytesToLatin1, type LeaseId, type LogIndex, latin1ToBytes } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import type { WalLocation } from "../../data-dir/judge/wal-summary.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { putsOf } from "../../state-machine/apply/written-keys.ts";
import { AuthApplier } from "../../state-machine/auth/auth-applier.ts";
import { ROOT } from "../../state-machine/auth/auth-info.ts";
import { AuthStore } from "../../state-machine/auth/auth-store.ts";
import { partCheckedByOldEtcd } from "../../state-machine/auth/old-etcd.ts";
import { RequestRefusals } from "../../state-machine/auth/request-refusals.ts";
import { noTokens } from "../../state-machine/auth/tokens/no-tokens.ts";
import type { EtcdDatabase } from "./etcd-database.ts";
import { eventsOf, type LogSummary, summarizeLog } from "./log-summary.ts";
import { copyBuckets } from "./store-state.ts";

export interface PermissionSources extends WalLocation {
  readonly database: EtcdDatabase;
  readonly log: LogSummary;
}

export interface PermissionFindings {
  /** Whether authentication is on after the WAL's last entry. */
  readonly isAuthEnabled: boolean;
  /** The first unapplied transaction that an older etcd applies and Kvorum refuses. */
  readonly disputed: { readonly index: LogIndex; readonly username: string } | undefined;
}

/**
 * Checks the permissions of the transactions that only the WAL has, as a start would. It includes
 * uncommitted entries, since another member may have committed them. It changes no file.
 */
export async function checkPermissions(sources: PermissionSources): Promise<PermissionFindings> {
  const records = await copyBuckets(sources.database.bolt, ["auth", "authUsers", "authRoles"]);
  const auth = await AuthStore.open(records, { tokens: noTokens, logger: SILENT });
  const applier = new AuthApplier(auth, SILENT);
  // There is no lessor yet, so `leased` stands in for it below.
  const refusals = new RequestRefusals(auth, () => ({ spanOf: () => undefined }));
  const proposals = await readUnapplied(sources);
  const leased = await readLeasedKeys(sources.database, [...proposals.values()]);
  let disputed: PermissionFindings["disputed"];
  for (const [index, proposal] of proposals) {
    const { username, authRevision, txn, other } = proposal;
    const who = { username, revision: authRevision };
    const puts = putsOf(proposal);
    if (txn !== undefined && refusals.txn(who, partCheckedByOldEtcd(txn)) === undefined) {
      const keys = puts.flatMap(({ lease }) => [...(leased.get(lease) ?? [])]).map(latin1ToBytes);
      const refusal =
        refusals.txn(who, txn) ?? (keys.length > 0 && refusals.keys(who, "write", keys));
      if (refusal) disputed ??= { index, username };
    }
    // Whichever branch is taken, these keys may have their lease from now on.
    for (const { key, lease } of puts) leased.get(lease)?.add(bytesToLatin1(key));
    try {
      if (other !== undefined) applier.apply(other, who, index);
    } catch (error) {
      // A refused change of users or roles has no effect, in etcd too.
      if (!(error instanceof ApiError)) throw error;
    }
  }
  return { isAuthEnabled: auth.isEnabled, disputed };
}

/** The requests after the database's last entry, in log order, by their index. */
async function readUnapplied({ fs, dataDir, database, log }: PermissionSources) {
  const proposals = new Map<LogIndex, DecodedProposal>();
  const applied = database.position.index;
  if (log.termAt(applied + 1) === undefined) return proposals;
  const unreadable = new Set(eventsOf(log, "unreadable").map(({ index }) => index));
  const onEntry = ({ index, term, type, data }: Entry): void => {
    const isRequest = type === EntryType.Normal && !unreadable.has(index);
    if (index <= applied || log.termAt(index) !== term || !isRequest) return;
    proposals.set(index, decodeProposal(Buffer.from(data)));
  };
  await summarizeLog({ fs, dataDir }, { applied, chooseStart: () => log.start, onEntry });
  return proposals;
}

/** The database's keys of each lease that a transaction of a user other than root names. */
async function readLeasedKeys({ bolt }: EtcdDatabase, proposals: readonly DecodedProposal[]) {
  const named = proposals
    .filter(({ txn, username }) => txn !== undefined && username !== "" && username !== ROOT)
    .flatMap(putsOf);
  const leased = new Map<LeaseId, Set<string>>(named.map(({ lease }) => [lease, new Set()]));
  leased.delete(0n);
  if (leased.size === 0) return leased;
  // The records are in the order of their revisions, and a tombstone has no lease.
  const leaseByKey = new Map<string, LeaseId>();
  for await (const { values } of bolt.scan("key")) {
    for (const { key, lease } of values.map((value) => mvccpb.KeyValue.decode(value))) {
      if (leased.has(lease)) leaseByKey.set(bytesToLatin1(key), lease);
      else leaseByKey.delete(bytesToLatin1(key));
    }
  }
  for (const [key, lease] of leaseByKey) leased.get(lease)!.add(key);
  return leased;
}

/** The changes of users are only tried out here. The start logs them when it applies them. */
const SILENT: Logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} };
