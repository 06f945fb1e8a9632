import type { Clock } from "@kvorum/base";
import { serverLimits } from "../limits.ts";
import type { Logger } from "./logger.ts";

interface PhaseText {
  /** Why the member does not serve, unless `enter` gives a more exact reason. */
  readonly reason: string;
  /** The log line of a wait in this phase; absent if the step has its own lines. */
  readonly waitLine?: string;
}

/** The phases in the order in which a member passes them. Most starts skip several. */
export const PHASES = {
  opening: { reason: "the member is starting" },
  converting: { reason: "the store is being converted" },
  repairing: { reason: "the store is being repaired" },
  searching: {
    reason: "it is looking for its cluster",
    waitLine: "waiting to join or found a cluster",
  },
  awaitingLeader: { reason: "it waits for its first entry from a leader" },
  jumping: { reason: "it was restored, and waits for its leader to choose the new revision" },
  checkingUrls: {
    reason: "it checks its peer URLs",
    waitLine: "waiting to correct this member's peer URLs",
  },
  promoting: { reason: "it is joining its cluster", waitLine: "waiting to become a voter" },
  publishing: { reason: "it publishes its client URLs" },
  awaitingFounders: {
    reason: "it is founding its cluster",
    waitLine: "waiting for most of the members of --join to vote",
  },
  checkingOwner: { reason: "it checks whether a restore has replaced its cluster" },
  /** The member is complete, and its host opens the APIs. */
  ready: { reason: "the member is opening its client ports" },
  serving: { reason: "" },
  /** The APIs are open, but refuse all calls except the backup's claim. */
  fenced: {
    reason: "a restore has replaced this cluster",
    waitLine: "serving no clients, since this cluster is fenced",
  },
  stopping: { reason: "the member is stopping" },
} as const satisfies Record<string, PhaseText>;

export type PhaseName = keyof typeof PHASES;

const ORDER: readonly string[] = Object.keys(PHASES);

/**
 * The phase of a member, and why it does not serve. The readiness probe, `/health`, the log and
 * `kvorum_serving` all read it. It lasts as long as the node, also when the start begins again.
 */
export class Phase {
  readonly #options: { readonly clock: Clock; readonly logger: Logger };
  #name: PhaseName = "opening";
  #reason: string | (() => string) | undefined;
  #remindedMs = 0;
  /** The longest planned wait of this phase so far. */
  #plannedMs = 0;

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.#options = options;
  }

  get name(): PhaseName {
    return this.#name;
  }

  get isServing(): boolean {
    return this.#name === "serving";
  }

  /** Why the member does not serve. Anybody may read it, so it must not contain keys or secrets. */
  get reason(): string {
    const reason = this.#reason ?? PHASES[this.#name].reason;
    return typeof reason === "string" ? reason : reason();
  }

  /** The reason, while the phase is "fenced". */
  get fence(): string | undefined {
    return this.#name === "fenced" ? this.reason : undefined;
  }

  /** Only this ends the phase "fenced", so the remaining steps of the start can't. */
  liftFence(): void {
    if (this.#name === "fenced") this.#name = "serving";
  }

  isBefore(name: PhaseName): boolean {
    return ORDER.indexOf(this.#name) < ORDER.indexOf(name);
  }

  /**
   * A step that waits calls this in each round, with its reason. The phase's `waitLine` then logs
   * each new reason, and repeats it as a warning while the wait lasts.
   *
   * Only a new start leaves "stopping", since steps may still end while the member stops.
   * @param reason a function if the reason changes while no step runs; that is not logged
   * @param plannedMs how long this wait takes in a sound start. It puts the warning off, but only
   *   once in a phase, so a wait that keeps beginning anew is still warned of.
   */
  enter(name: PhaseName, reason?: string | (() => string), plannedMs = 0): void {
    if (this.#name === "stopping" && name !== "opening") return;
    if (this.#name === "fenced" && (name === "ready" || name === "serving")) return;
    const { clock, logger } = this.#options;
    const isNewPhase = name !== this.#name;
    const isNews = isNewPhase || reason !== this.#reason;
    if (isNewPhase || plannedMs > this.#plannedMs) {
      this.#plannedMs = plannedMs;
      this.#remindedMs = clock.nowMs() + plannedMs;
    }
    const isDue = !isNewPhase && clock.nowMs() - this.#remindedMs >= serverLimits.waitReminderMs;
    if (isDue) this.#remindedMs = clock.nowMs();
    this.#name = name;
    this.#reason = reason;
    const { waitLine }: PhaseText = PHASES[name];
    if (waitLine !== undefined && typeof reason === "string" && (isDue || isNews))
      logger[isDue ? "warn" : "info"](waitLine, { reason });
  }
}
