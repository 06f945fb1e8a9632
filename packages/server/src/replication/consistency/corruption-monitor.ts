import { setMaxListeners } from "node:events";
import { etcdserverpb, ProposalField } from "@kvorum/api";
import {
  goDuration,
  hexId,
  type MemberId,
  rethrowInvariant,
  type Timer,
  waiterOf,
} from "@kvorum/base";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { Consensus } from "../consensus/consensus.ts";
import { proposeOnce } from "../consensus/proposals/propose-once.ts";
import type { ReplicationOptions } from "../replication-options.ts";
import { CompactHashChecker } from "./compact-hash-checker.ts";
import type { AskPeerHashes } from "./peer-hashes.ts";
import { checkPeriodically } from "./periodic-check.ts";

export interface CorruptionMonitorOptions {
  readonly id: MemberId;
  readonly member: ReplicationOptions;
  readonly opened: OpenedStore;
  readonly consensus: Consensus;
  readonly askPeers: AskPeerHashes;
}

/** Runs the leader's periodic corruption checks. No check overlaps with itself. */
export class CorruptionMonitor {
  readonly #options: CorruptionMonitorOptions;
  readonly #timers: Timer[] = [];
  /**
   * Aborts the requests to peers and a running hash. Otherwise closing the store would wait until
   * the hash is finished.
   */
  readonly #stopping = new AbortController();
  readonly #caller = waiterOf(this.#stopping.signal);

  constructor(options: CorruptionMonitorOptions) {
    this.#options = options;
    const { id, member, opened } = options;
    const { signal } = this.#stopping;
    // Each request to a peer adds a listener, so a large cluster would exceed Node's limit.
    setMaxListeners(0, signal);
    const askPeers: AskPeerHashes = (revision, patience) =>
      options.askPeers(revision, { ...patience, signal });
    const { logger, corruptionChecks: checks } = member;
    if (checks === undefined) return;
    const raiseAlarm = (of: MemberId) => this.#raise(of);
    if (checks.periodicMs > 0) {
      logger.info("enabled corruption checking", {
        "local-member-id": hexId(id),
        interval: goDuration(checks.periodicMs),
      });
      const check = () =>
        checkPeriodically({
          id,
          askPeers,
          raiseAlarm,
          logger,
          clock: member.clock,
          hashKv: (revision) => opened.store.hashKv(revision, this.#caller),
          revisions: () => opened.store.stat(),
          catchUp: () => this.#options.consensus.reads.catchUp(),
        });
      this.#every(checks.periodicMs, check);
    }
    if (checks.compactHashMs !== undefined) {
      const compactionHashes = () => opened.store.compactionHashes();
      const checker = new CompactHashChecker({
        id,
        askPeers,
        raiseAlarm,
        logger,
        compactionHashes,
      });
      this.#every(checks.compactHashMs, () => checker.check());
    }
  }

  stop(): void {
    this.#stopping.abort();
    for (const timer of this.#timers) timer.clear();
  }

  #every(periodMs: number, check: () => Promise<void>): void {
    const { member, consensus } = this.#options;
    let isRunning = false;
    const poll = () => {
      if (isRunning || !consensus.node.isLeader) return;
      isRunning = true;
      check()
        .catch((error: unknown) => {
          rethrowInvariant(error);
          if (this.#caller.cancelled) return;
          member.logger.warn("failed to check hash KV", { error: String(error) });
        })
        .finally(() => {
          isRunning = false;
        });
    };
    this.#timers.push(member.clock.every(periodMs, poll));
  }

  #raise(memberID: MemberId): void {
    const { AlarmRequest, AlarmRequest_AlarmAction, AlarmType } = etcdserverpb;
    const { consensus, member } = this.#options;
    const action = AlarmRequest_AlarmAction.ACTIVATE;
    const request = AlarmRequest.encode({ memberID, action, alarm: AlarmType.CORRUPT }).finish();
    // If the proposal fails, the next check finds the same mismatch again.
    proposeOnce(consensus.proposer, ProposalField.alarm, request).catch((error: unknown) => {
      rethrowInvariant(error);
      member.logger.warn("failed to raise the alarm CORRUPT", {
        "member-id": hexId(memberID),
        error: String(error),
      });
    });
  }
}
