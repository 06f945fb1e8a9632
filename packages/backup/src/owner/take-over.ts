// How a restore at a start takes the archive over. The restored cluster continues the timeline
// that it was restored from, so it needs no new base, and its retention covers the past too.
//
//   the former cluster's log | opening | the restored cluster's log, from its jump on
//
// The opening is one segment. It takes the name of the former cluster's next segment, so that
// cluster can add nothing to the timeline, and of two restores only one can go on.
import type { MainRevision } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { compressEntries, fingerprintOf, packEntries } from "../format/entries.ts";
import type { SegmentHeader } from "../format/headers.ts";
import { segmentName } from "../format/names.ts";
import type { RecordedRestore, Restore } from "../format/owner-record.ts";
import { runsBackwards } from "../format/readings.ts";
import { backupLimits } from "../limits.ts";
import { readCatalog } from "../read/catalog.ts";
import type { Newest } from "../read/find-newest.ts";
import { type Head, type ProvenEnd, readHead } from "../write/locate.ts";
import { becomeOwner, readOwner, readTips } from "./owner.ts";

export interface TakeOver {
  /** What was restored. The archive must still have this end and this owner record. */
  readonly newest: Newest;
  /** The restored cluster's id, in hexadecimal, and its first member as in `OwnerRecord.signer`. */
  readonly id: string;
  readonly signer: string;
  readonly restore: Restore;
  readonly authRevision: number;
  /** The last jump of the restored state. */
  readonly jump: MainRevision;
  /**
   * The entries that turn the restored state into the new cluster's first one, without a new
   * revision. The last must be a proposal that no other log has.
   */
  readonly opening: readonly Uint8Array[];
}

/** Where the timeline ends after the opening. The restored cluster's Raft log goes on from there. */
export function endOfOpening({ newest, opening }: Pick<TakeOver, "newest" | "opening">): ProvenEnd {
  const index = newest.end.index + opening.length;
  return { timeline: newest.timeline, index, fingerprint: fingerprintOf(opening.at(-1)!) };
}

/**
 * Makes the restored cluster the owner, and fences the former one. The opening comes first: if a
 * live owner has uploaded meanwhile, the restore then fails before it has fenced anybody.
 * @returns false if the archive has changed since `newest` was read
 */
export async function takeOver(archive: Archive, taking: TakeOver): Promise<boolean> {
  const { newest, id, signer, restore } = taking;
  const { timeline, owner: former } = newest;
  const { windows } = await readCatalog(archive, timeline);
  const head = await readHead(archive, windows.at(-1)!, newest.end.index);
  // Without an owner, `findNewest` has proven that the other timelines are this one's past.
  const settled = former?.settled ?? (await readTips(archive));
  if (head.window !== newest.end.window || head.index !== newest.end.index) return false;
  if ((await readOwner(archive))?.number !== former?.number) return false;
  const name = segmentName(head.window, head.index + 1);
  const { header, body } = await openingOf(head, taking);
  if (!(await archive.create(name, archive.seal(name, header, [body])))) return false;
  const { id: formerId, jump, birth } = former?.cluster ?? { jump: taking.jump };
  const recorded: RecordedRestore = {
    ...restore,
    timeline,
    fenced: formerId === undefined ? { jump } : { id: formerId, jump, birth: birth! },
  };
  // The record is this cluster's own if the response to an earlier attempt was lost.
  const restores = [...(former?.restores ?? []), ...(formerId === id ? [] : [recorded])];
  return becomeOwner(archive, {
    number: (former?.number ?? 0) + 1,
    outdated: [],
    cluster: { id, jump: null, history: "", index: 0, birth: "" },
    signer,
    timeMs: restore.timeMs,
    isReleased: false,
    timeline,
    settled,
    restores: restores.slice(-backupLimits.recordedRestoresMax),
    ages: header.ages ?? [],
  });
}

async function openingOf(head: Head, taking: TakeOver) {
  const { newest, restore, authRevision, opening } = taking;
  const { revision, stateTimeMs, timeMs } = restore;
  const { index, fingerprint } = endOfOpening(taking);
  const packed = packEntries(opening);
  const mark = { index, revision, authRevision, timeMs };
  const header: SegmentHeader = {
    previous: head.fingerprint,
    last: index,
    fingerprint,
    entriesBytes: packed.length,
    marks: [mark],
    times: revision > head.mark.revision ? [[revision, stateTimeMs]] : [],
    base: head.base.mark.index,
    replayBytes: head.replayBytes + packed.length + backupLimits.segmentCostBytes,
    steadyFrom: runsBackwards(head.reading, mark) ? index : head.steadyFrom,
    ages: [...(head.ages ?? []), ...(newest.owner?.ages ?? [])],
  };
  return { header, body: await compressEntries(packed) };
}
