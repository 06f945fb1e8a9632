import { Pacer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { checkDirectorySync } from "../../port/check-directory.ts";
import { BackendError, type OpenOptions } from "../../port/port.ts";
import { warnOfUnusedSpace } from "../errors/unused-space.ts";

export interface DefragmentationOptions {
  /** Receives the failures of automatic runs. */
  readonly warn?: OpenOptions["warn"];
  /** Called after each run. Deletions may have come meanwhile, with no commit to follow them. */
  readonly onDefragmented?: () => void;
}

/**
 * Runs a store's defragmentations one at a time, in steps that each leave the store consistent.
 * A run is either requested or automatic. Closing the store ends it at its next step.
 */
export class Defragmentation {
  readonly #path: string;
  readonly #options: DefragmentationOptions;
  readonly #pacer = new Pacer("defragmentation", nodeClock);
  #inFlight: Promise<void> | undefined;
  #automatic: Promise<void> | undefined;
  #isRequestWaiting = false;
  #isEnded = false;

  /** @param path the path to name in the "CLOSED" error */
  constructor(path: string, options: DefragmentationOptions = {}) {
    this.#path = path;
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#inFlight !== undefined;
  }

  /** A requested run waits for the automatic one, which should therefore end early if it can. */
  get isRequestWaiting(): boolean {
    return this.#isRequestWaiting;
  }

  /**
   * Runs a requested defragmentation, or joins a requested one that is running. It first waits for
   * an automatic run, which began before the deletions that the caller wants reclaimed.
   */
  async run(work: () => Promise<void>): Promise<void> {
    this.#isRequestWaiting = true;
    await this.#automatic;
    this.#isRequestWaiting = false;
    this.check();
    await (this.#inFlight ?? this.#start(work));
  }

  /**
   * Starts an automatic run, unless another is running or requested. Its failure only costs space,
   * and is logged. If the disk has failed, the next commit reports that.
   */
  runInBackground(work: () => Promise<void>): void {
    if (this.#isEnded || this.isRunning || this.#isRequestWaiting) return;
    this.#automatic = this.#start(work).catch((error: unknown) =>
      warnOfUnusedSpace(this.#options.warn, error),
    );
  }

  #start(work: () => Promise<void>): Promise<void> {
    this.#inFlight = work().finally(() => {
      this.#inFlight = undefined;
      this.#options.onDefragmented?.();
    });
    return this.#inFlight;
  }

  /**
   * To be called before each step.
   * @throws BackendError "CLOSED" once the store is being closed; as `checkDirectory`
   */
  check(): void {
    checkDirectorySync(this.#path);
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
