import type { MemberId } from "@kvorum/base";
import type { MemberParts } from "../../../boot/open-member.ts";
import { MemberWal } from "../member-wal.ts";
import { readRepairs } from "../past-repairs.ts";
import { findRepairLoop } from "../repair-limit.ts";
import { askDonors, type DonorVerdict } from "../sources/donors.ts";
import type { DonorResponse, Donors } from "./repair-exit.ts";

/**
 * Asks the peers of a running member whether they could repair it. No store is transferred, and
 * nothing is changed.
 * @throws StorageError if the WAL can't be read
 */
export async function confirmDonor(parts: MemberParts, signal?: AbortSignal): Promise<Donors> {
  const { options: member, disk, opened, cluster } = parts;
  const { fs, clock } = member;
  const { dataDir } = disk;
  const wal = await MemberWal.read({ fs, dataDir, isNewestOnly: true });
  const peers = cluster.members().filter(({ id }) => id !== wal.memberId);
  const urls = peers.flatMap(({ peerUrls }) => peerUrls);
  const verdicts = await askDonors({ member, wal, signal }, urls, { isHurried: false });
  const responses = new Map<MemberId, DonorResponse>();
  for (const { id, peerUrls } of peers) {
    const own = verdicts.filter(({ url, isReachable }) => isReachable && peerUrls.includes(url));
    if (own.length > 0) responses.set(id, summarize(own));
  }
  const freeBytes = (await fs.freeBytes?.(dataDir.memberDirectory)) ?? Number.POSITIVE_INFINITY;
  const repairs = await readRepairs({ fs, dataDir });
  const isRepairable =
    member.autoRepair === true &&
    [...responses.values()].includes("donor") &&
    freeBytes > 2 * opened.buffered.stat().sizeInUseBytes &&
    findRepairLoop(repairs, { nowMs: clock.wallMs(), ...dataDir }) === undefined;
  return { isRepairable, responses };
}

function summarize(verdicts: readonly DonorVerdict[]): DonorResponse {
  if (verdicts.some(({ refusal }) => refusal === undefined)) return "donor";
  const isCorrupt = verdicts.some(
    ({ response }) => response?.kind === "refusal" && response.why === "corrupt",
  );
  return isCorrupt ? "corrupt" : "other";
}
