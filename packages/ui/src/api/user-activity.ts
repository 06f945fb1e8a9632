import type { Clock } from "@kvorum/base";
import { signal } from "@preact/signals";

/** Longer than the period of the summary's poll, so each input extends the token once. */
const IDLE_AFTER_MS = 4_000;
/** Twice the default of --auth-token-ttl, so with that default Kvorum's tokens expire first. */
const PAUSE_AFTER_MS = 600_000;

/**
 * Whether somebody uses the tab. Each call extends a simple token, so polling alone would keep an
 * unattended tab signed in for ever. Kvorum extends no token for a call that is marked as idle.
 * etcd ignores the mark, so after a while polling pauses too.
 */
export class UserActivity {
  readonly isPaused = signal(false);
  readonly #clock: Pick<Clock, "nowMs">;
  #inputMs: number;
  #paused: (() => void)[] = [];

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
    this.#inputMs = clock.nowMs();
  }

  get isIdle(): boolean {
    return this.#clock.nowMs() - this.#inputMs > IDLE_AFTER_MS;
  }

  noteInput(): void {
    this.#inputMs = this.#clock.nowMs();
    this.isPaused.value = false;
    for (const resume of this.#paused.splice(0)) resume();
  }

  /** Waits for the next input if there has been none for long. */
  async pauseIfAway(): Promise<void> {
    if (this.#clock.nowMs() - this.#inputMs <= PAUSE_AFTER_MS) return;
    this.isPaused.value = true;
    await new Promise<void>((resume) => this.#paused.push(resume));
  }
}
