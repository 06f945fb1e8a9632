import type { MemberParts } from "../../boot/open-member.ts";
import { encodeHistory } from "../../data-dir/history/history.ts";
import type { Get } from "../../data-dir/stores/position.ts";
import { FOUNDING_TERM } from "../../data-dir/wal/records.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import { DivergenceWatch } from "../../replication/consistency/divergence-watch.ts";
import { HistoryGuard } from "../../replication/link/history-guard.ts";

export interface HistoryParts {
  readonly guard: HistoryGuard;
  readonly divergence: DivergenceWatch;
  /** Resolves once the member has applied a leader's entry, which is then in its WAL. */
  readonly led: Promise<void>;
  /** Call it after each batch of applied entries. */
  applied(): void;
}

/** Compares the member's history with the others', and passes on what it gains. */
export function wireHistory(
  parts: MemberParts,
  { consensus, probe }: { readonly consensus: () => Consensus; readonly probe: () => void },
): HistoryParts {
  const { options: member, disk, cluster, corruption, history: applied, publishedInLog } = parts;
  const { memberId: id, history: logged, wal } = disk.log;
  const onOutvoted = (error: Error) => corruption.outvoted(error);
  const divergence = new DivergenceWatch({ ...member, cluster, applied, probe, onOutvoted });
  const shared = { member, id, cluster, applied, logged, publishedInLog, consensus, divergence };
  const get: Get = (bucket, key) => parts.opened.buffered.get(bucket, key);
  const guard = new HistoryGuard({ ...shared, get });
  const { promise: led, resolve: onLed } = Promise.withResolvers<void>();
  if (applied.term > FOUNDING_TERM) onLed();
  return {
    guard,
    divergence,
    led,
    applied() {
      if (!applied.takeNews()) return;
      if (applied.term > FOUNDING_TERM) onLed();
      // While it replays its WAL, the member learns nothing new.
      if (applied.index < logged.index) return;
      wal.saveHistory(encodeHistory(applied.build())).catch(member.onFault);
      guard.compareAgain();
      probe();
    },
  };
}
