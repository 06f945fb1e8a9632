import { ApiError } from "@kvorum/api";
import type { Term, Timer } from "@kvorum/base";
import type { MemberParts } from "../../boot/open-member.ts";
import {
  CLOCK_POLL_MS,
  isJumpPending,
  jumpAt,
  removeJumpMark,
  wrongClockText,
} from "../../data-dir/revision-jump.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import type { Publisher } from "../../replication/membership/publisher.ts";
import { PHASES } from "../../shared/observe/phase.ts";

/**
 * The revision jump that a restored member waits for; see `revision-jump.ts`. Members that were
 * restored one by one must agree, so their leader proposes the jump. It takes the later of its
 * clock and the restoring tool's, and waits for its clock if neither is credible.
 *
 * Until then the member serves no client, backs up nothing, admits nobody and sends no snapshot.
 * Its log begins after a snapshot, so every later member gets a store that has jumped, and never
 * the entry, which etcd can't apply.
 */
export class PendingJump {
  readonly #parts: MemberParts;
  readonly #jumped = Promise.withResolvers<void>();
  #isPending = true;
  #clockWait: Timer | undefined;

  constructor(parts: MemberParts) {
    this.#parts = parts;
    this.applied();
  }

  get isPending(): boolean {
    return this.#isPending;
  }

  /** Call it after each batch of applied entries, and after a leader's snapshot. */
  applied(): void {
    if (!this.#isPending) return;
    const { opened, restoredRevision } = this.#parts;
    const { store, buffered } = opened;
    // A jump compacts, so the engine need not be read before that.
    if (restoredRevision > 0 && store.compactRevision <= restoredRevision) return;
    this.#isPending = isJumpPending(buffered.get.bind(buffered), restoredRevision);
    if (!this.#isPending) this.#jumped.resolve();
  }

  /** Call it when a term's first entry is applied. Its leader then knows of any earlier jump. */
  termBegan(term: Term, { node }: Consensus, publisher: Publisher): void {
    const { options, opened, restoredRevision, restoredAtMs } = this.#parts;
    const { clock, logger } = options;
    const isWanted = () => this.#isPending && node.isLeader && node.term === term;
    const isDone = (): boolean => {
      if (!isWanted()) return true;
      const { buffered } = opened;
      const jump = jumpAt([restoredAtMs, clock.wallMs()], buffered.get.bind(buffered));
      if (jump === undefined) return false;
      publisher
        .untilApplied({ revisionJump: { ...jump, restoredRevision } }, isWanted)
        .catch((error: unknown) => {
          // An ApiError says that the term has ended. The next leader then proposes its own jump.
          if (!(error instanceof ApiError)) options.onFault(error);
        });
      return true;
    };
    this.stop();
    this.applied();
    if (isDone()) return;
    logger.warn(`waiting to serve: ${wrongClockText(clock.wallMs())}`);
    this.#clockWait = clock.every(CLOCK_POLL_MS, () => {
      if (isDone()) this.stop();
    });
  }

  stop(): void {
    this.#clockWait?.clear();
    this.#clockWait = undefined;
  }

  /** Resolves when the engine durably has the jump, if the member was restored. */
  async finish(): Promise<void> {
    const { options, disk, opened, restoredRevision } = this.#parts;
    if (restoredRevision === 0) return;
    const { phase, clock } = options;
    phase.enter("jumping", () =>
      this.#clockWait === undefined ? PHASES.jumping.reason : wrongClockText(clock.wallMs()),
    );
    await this.#jumped.promise;
    await opened.buffered.flush();
    await removeJumpMark({ fs: options.fs, dataDir: disk.dataDir });
  }
}
