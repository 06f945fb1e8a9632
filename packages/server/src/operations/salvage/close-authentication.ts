// Authentication fails closed. Damage can bring back a deleted user or a replaced password, and a
// lost entry may have revoked access. So users and roles are kept only if the digest proves the
// store's, and the WAL has all entries since.
import { randomBytes } from "node:crypto";
import { authpb, decodeProposal } from "@kvorum/api";
import type { Bucket } from "@kvorum/backends";
import { bigintToBytes, type Clock, utf8 } from "@kvorum/base";
import { storedNumber } from "@kvorum/mvcc";
import { ROOT } from "../../state-machine/auth/auth-info.ts";
import { bcrypt } from "../../state-machine/auth/bcrypt.ts";
import { authLimits } from "../../state-machine/auth/limits.ts";
import type { CompletedStore } from "./complete-store.ts";
import type { Content } from "./content.ts";
import type { SalvageLog } from "./salvage-log.ts";
import type { Survey } from "./survey.ts";

export interface ClosedAuthentication {
  /** "assumed": it is on, because it may have been. "unproven": it is off, as far as is known. */
  readonly setting: "known" | "assumed" | "unproven";
  /** Set if all users and roles but root are removed. They are listed as they were read. */
  readonly removed:
    | {
        readonly rootPassword: string;
        readonly users: readonly authpb.User[];
        readonly roles: readonly authpb.Role[];
      }
    | undefined;
}

export interface Evidence {
  readonly store: CompletedStore;
  /** All stores that the salvage has read. */
  readonly stores: readonly Survey[];
  /** The entries that will be applied. */
  readonly log: SalvageLog;
  /** All entries that the WAL still has. */
  readonly wholeLog: SalvageLog;
  readonly otherMembers: number;
  /** The highest revision that any store or the WAL shows the history to have reached. */
  readonly knownRevision: number;
  readonly clock: Clock;
}

type Buckets = Content["buckets"];

/** More changes of users and roles than a salvage can have lost. */
const AUTH_REVISION_BUMP = 1_000_000_000;

/**
 * Changes the buckets so that the WAL's entries meet the checks that they originally met.
 * @returns the function to call with the buckets once the entries are applied
 */
export async function prepareAuthentication(
  buckets: Buckets,
  evidence: Evidence,
): Promise<(applied: Buckets) => ClosedAuthentication> {
  const { store, log, otherMembers, clock } = evidence;
  const { hasIndex, digest } = store.base;
  const isProven = (bucket: Bucket) =>
    hasIndex && log.gap === undefined && !store.incomplete.includes(bucket);
  // The bucket gets its second record when authentication is first turned on.
  const wasNeverOn = log.gap === undefined && digest !== undefined && digest.count("auth") < 2;
  const isSettingKnown = isProven("auth") || wasNeverOn;
  const signs = await signsIn(log);
  const first = signs.find((sign) => sign === "user" || sign === "enable");
  // Under a wrong setting, an anonymous change of users would have another outcome.
  const areUsersKnown =
    isProven("authUsers") &&
    isProven("authRoles") &&
    (isSettingKnown || first !== undefined || !signs.includes("change"));
  // Two other members can acknowledge an entry without this one.
  const hasLastEntries = log.damage === undefined && otherMembers < 2;
  const mayHaveBeenOn = await isAnySignOn(evidence);
  const mayHaveRoot = !areUsersKnown || buckets.get("authUsers")!.has(ROOT);
  const mayBeOn = mayHaveBeenOn && mayHaveRoot && first !== "enable";
  const isAssumed = !isSettingKnown && mayBeOn && !isOn(buckets);
  if (isAssumed) turnOn(buckets);
  // The entries of a lost root must not be refused. Its password follows below.
  if (!areUsersKnown && (isOn(buckets) || first === "enable")) putRoot(buckets, new Uint8Array(0));
  return (applied) => {
    const [settings, users] = [applied.get("auth")!, applied.get("authUsers")!];
    const hadAuthentication = mayHaveBeenOn || users.has(ROOT);
    const isAssumedLate = !hasLastEntries && hadAuthentication && !isOn(applied);
    if (isAssumedLate) turnOn(applied);
    // A higher revision invalidates old tokens. The time keeps it rising if the old one is lost.
    const revision = storedNumber(settings.get("authRevision"), "auth/authRevision");
    const raised = Math.max(revision + AUTH_REVISION_BUMP, Math.floor(clock.wallMs()));
    settings.set("authRevision", bigintToBytes(BigInt(raised)));
    const isCurrent = areUsersKnown && hasLastEntries;
    const removed = isCurrent || !hadAuthentication ? undefined : removeUsers(applied);
    if (isOn(applied))
      return { setting: isAssumed || isAssumedLate ? "assumed" : "known", removed };
    return { setting: isSettingKnown && hasLastEntries ? "known" : "unproven", removed };
  };
}

/** Whether the stores or the WAL leave it possible that the cluster ever had authentication. */
async function isAnySignOn({ store, stores, wholeLog }: Evidence): Promise<boolean> {
  const signs = await signsIn(wholeLog);
  const hasTrace = ({ buckets }: Survey) =>
    buckets.get("auth")!.records.has("authEnabled") || buckets.get("authUsers")!.records.has(ROOT);
  if (signs.includes("user") || stores.some(hasTrace)) return true;
  // Authentication can't be on without the user root, so both traces would have to be lost.
  const { base, incomplete } = store;
  if (!incomplete.includes("auth") || !incomplete.includes("authUsers")) return false;
  // Without the digest, a WAL in which all clients were anonymous is the only witness left.
  return base.digest === undefined ? !signs.includes("write") : base.digest.count("auth") >= 2;
}

/** An entry of a user, or an anonymous one that enables, changes users or roles, or writes keys. */
type Sign = "user" | "enable" | "change" | "write";

/** The kinds of entries in a log, in the order of their first appearance. */
async function signsIn(log: SalvageLog): Promise<Sign[]> {
  const signs = new Set<Sign>();
  for await (const { data } of log.entries()) {
    if (data.length === 0) continue;
    const { username, authRevision, put, deleteRange, txn, other } = decodeProposal(data);
    // etcd records a certificate's name also while authentication is off. At revision 1 there has
    // never been a user.
    if ((username !== "" && authRevision > 1) || other?.authenticate) signs.add("user");
    else if (other?.authEnable) signs.add("enable");
    else if (put ?? deleteRange ?? txn) signs.add("write");
    else if (Object.entries(other ?? {}).some(([name, is]) => name.startsWith("auth") && is))
      signs.add("change");
  }
  return [...signs];
}

function removeUsers(buckets: Buckets): ClosedAuthentication["removed"] {
  const [users, roles] = [buckets.get("authUsers")!, buckets.get("authRoles")!];
  const removed = {
    rootPassword: randomBytes(18).toString("hex"),
    users: [...users.values()].map((value) => authpb.User.decode(value)),
    roles: [...roles.values()].map((value) => authpb.Role.decode(value)),
  };
  users.clear();
  for (const name of roles.keys()) if (name !== ROOT) roles.delete(name);
  putRoot(buckets, utf8(bcrypt().hashSync(removed.rootPassword, authLimits.bcryptCost)));
  return removed;
}

function putRoot(buckets: Buckets, password: Uint8Array): void {
  const root = authpb.User.fromPartial({ name: utf8(ROOT), password, roles: [ROOT] });
  buckets.get("authUsers")!.set(ROOT, authpb.User.encode(root).finish());
}

function isOn(buckets: Buckets): boolean {
  return buckets.get("auth")!.get("authEnabled")?.[0] === 1;
}

function turnOn(buckets: Buckets): void {
  buckets.get("auth")!.set("authEnabled", Buffer.of(1));
}
