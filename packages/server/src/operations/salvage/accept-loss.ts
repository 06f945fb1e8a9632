import { asBuffer } from "@kvorum/base";
import { StorageError } from "../../data-dir/storage-error.ts";
import { hasReceived } from "../../data-dir/stores/received-marks.ts";
import { StagedStore } from "../../data-dir/stores/staged-store.ts";
import { type ClusterMember, memberFromJson } from "../../shared/cluster/cluster-member.ts";
import { clusterId, memberId } from "../../shared/cluster/ids.ts";
import { beginRepair } from "../repair/replace-store.ts";
import { withNewHistory } from "./begin-history.ts";
import type { CompletedStore } from "./complete-store.ts";
import { storeFrom } from "./content.ts";
import { SALVAGE_REASON, type Salvage } from "./salvage.ts";
import { readSalvageLog, type SalvageLog } from "./salvage-log.ts";
import { switchHistory } from "./switch-history.ts";

/**
 * The peer URL of a member whose own is lost. Source: the default of --initial-advertise-peer-urls.
 */
const DEFAULT_PEER_URL = "http://localhost:2380";

/**
 * Starts a new history from the data that is left, with this member as the cluster's only one.
 * @param knownRevision as in `Evidence`
 * @returns the path of the old data directory; undefined if the loss was not approved
 */
export async function acceptLoss(
  member: Salvage,
  store: CompletedStore,
  knownRevision: number,
): Promise<string | undefined> {
  const { own, stores, clock, approve } = member;
  const { base, taken, unproven } = store;
  const log = await readSalvageLog(member, base.position);
  if (log.gap !== undefined && (await hasReceived(member, log.gap.last))) {
    const what = "the member has received a newer store from its leader";
    throw new StorageError("INVALID", `${what}. Start it, so that it installs that one`);
  }
  const { self, otherMembers } = findMembers(member, { store, log });
  const cluster = {
    members: [self],
    self: self.id,
    id: log.ids?.clusterId ?? clusterId([self.id]),
  };
  const staged = StagedStore.for(member, "salvage", 1);
  const replacement = base === own ? undefined : base.name;
  const wholeLog = await readSalvageLog(member, { index: 0, term: 0 });
  const parts = { store, stores, log, wholeLog, otherMembers, knownRevision, clock, cluster };
  const evidence = await withNewHistory(member, parts, async (losses, view) => {
    const report = { replacement, taken, unproven, losses, otherMembers };
    if (!approve({ kind: "loss", ...report })) return undefined;
    const begun = await beginRepair(member, { error: SALVAGE_REASON, timeMs: clock.wallMs() });
    const open = (directory: string) => storeFrom(view, { ...member, directory });
    await (await staged.build({ index: 1, open })).close();
    return begun;
  });
  return evidence && switchHistory(member, { newStore: staged.name, cluster, evidence });
}

/**
 * Finds this member's record, and counts the other members. The peer URLs come from the WAL if
 * possible, since it is newer. The name comes from the store.
 */
function findMembers(
  { wal }: Salvage,
  { store, log }: { readonly store: CompletedStore; readonly log: SalvageLog },
): { readonly self: ClusterMember; readonly otherMembers: number } {
  const stored = [...store.buckets.get("members")!.values()].map((value) =>
    memberFromJson(asBuffer(value).toString()),
  );
  const logged = wal?.membersAt(wal.lastIndex);
  const id = log.ids?.memberId ?? stored[0]?.id ?? memberId([DEFAULT_PEER_URL], "");
  const record = stored.find((each) => each.id === id);
  const known = [logged?.get(id)?.peerUrls, record?.peerUrls].find((urls) => urls?.length);
  const peerUrls = known ?? [DEFAULT_PEER_URL];
  const ids = logged ? [...logged.keys()] : stored.map((each) => each.id);
  return {
    self: { id, peerUrls, isLearner: false, name: record?.name ?? "", clientUrls: [] },
    otherMembers: ids.filter((each) => each !== id).length,
  };
}
