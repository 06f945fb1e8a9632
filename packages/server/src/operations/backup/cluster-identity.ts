// How the archive's owner record names a cluster: by its id, its last jump and its history.
import { historypb } from "@kvorum/api";
import type { ClusterIdentity } from "@kvorum/backup";
import { asBuffer, hexId } from "@kvorum/base";
import type { MemberParts } from "../../boot/open-member.ts";
import { compareHistories } from "../../data-dir/history/compare-histories.ts";
import { EMPTY_ORIGIN, encodeHistory, type History } from "../../data-dir/history/history.ts";
import { isJumpPending, readLastJump } from "../../data-dir/revision-jump.ts";
import { FOUNDING_TERM } from "../../data-dir/wal/records.ts";

/** As `BackupSource.identity`. */
export function identityOf(parts: MemberParts): ClusterIdentity | undefined {
  const { opened, cluster, position, forcedIndex, restoredRevision } = parts;
  const get = opened.buffered.get.bind(opened.buffered);
  const isPending = isJumpPending(get, restoredRevision);
  const { index, term } = position.current;
  // A forced member belongs to the former cluster until it has applied its own entries.
  if (index < forcedIndex || (term <= FOUNDING_TERM && !isPending)) return undefined;
  const { origin, epochs: all } = parts.history.build();
  // The record is not encrypted, so it gets no checksums of what was written.
  const epochs = all.map((epoch) => ({ ...epoch, sum: undefined }));
  const early = epochs.slice(0, epochs.findIndex(({ proposalIndex }) => proposalIndex > 0) + 1);
  const birth = early.map((epoch) => ({ ...epoch, last: epoch.proposalIndex || epoch.last }));
  return {
    id: hexId(cluster.id),
    jump: isPending ? null : readLastJump(get),
    history: textOf({ index, origin, epochs }),
    index,
    birth: textOf({ index: birth.at(-1)?.last ?? 0, origin, epochs: birth }),
  };
}

/** As `BackupSource.contradicts`. */
export function contradicts({ history }: MemberParts, text: string): boolean {
  const ours = history.build();
  const theirs = historypb.History.decode(Buffer.from(text, "base64"));
  const { kind } = compareHistories({ name: "", history: ours }, { name: "", history: theirs });
  // A cluster that was adopted from etcd knows no origin, but one that is restored from it does.
  return kind === "other" || (kind === "unknown" && !ours.origin !== !theirs.origin);
}

/** As `BackupSource.beganWithData`. */
export function beganWithData({ opened: { buffered }, history }: MemberParts): boolean {
  const { origin = EMPTY_ORIGIN } = history.build();
  return readLastJump(buffered.get.bind(buffered)) > 0 || origin.hash !== EMPTY_ORIGIN.hash;
}

function textOf(history: History): string {
  return asBuffer(encodeHistory(history)).toString("base64");
}
