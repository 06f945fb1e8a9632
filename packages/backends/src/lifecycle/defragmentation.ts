import { Pacer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BackendError } from "../port.js";

/**
 * Runs a store's defragmentations one at a time, in steps that each leave the store consistent.
 * Closing the store ends the running one at its next step.
 */
export class Defragmentation {
  readonly #path: string;
  #isEnded = false;
  readonly #pacer = new Pacer("defragmentation", nodeClock);
  #inFlight: Promise<void> | undefined;

  /** @param path what to name in the "CLOSED" error */
  constructor(path: string) {
    this.#path = path;
  }

  get isRunning(): boolean {
    return this.#inFlight !== undefined;
  }

  /** Runs `work`, or joins the running defragmentation: a second one would gain nothing. */
  async run(work: () => Promise<void>): Promise<void> {
    this.check();
    this.#inFlight ??= work().finally(() => {
      this.#inFlight = undefined;
    });
    await this.#inFlight;
  }

  /**
   * To be called before each step.
   * @throws BackendError "CLOSED" once the store is being closed
   */
  check(): void {
    if (!this.#isEnded) return;
    const text = "the store is closed, which ends its defragmentation; no data are lost";
    throw new BackendError("CLOSED", `${this.#path}: ${text}`);
  }

  /** Sleeps to leave disk and CPU to requests; wakes early if the store is closed. */
  async rest(durationMs: number): Promise<void> {
    if (!this.#isEnded) await this.#pacer.sleep(durationMs);
  }

  /** As `Pacer.pace`, and wakes early like `rest`. */
  pace(workMs: number, ratio: number): Promise<void> {
    return this.rest(this.#pacer.sleepMsAfter(workMs, ratio));
  }

  /** Allows no more steps; resolves when the running one has ended. */
  async end(): Promise<void> {
    this.#isEnded = true;
    this.#pacer.wake();
    await this.#inFlight?.catch(() => {});
  }
}
