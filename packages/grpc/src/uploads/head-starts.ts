import { uploads } from "../limits.js";

export interface HeadStarter {
  /** Tells the client whether its streams begin with the full window. */
  announceHeadStart(isGiven: boolean): void;
}

/**
 * The few connections whose streams begin with the full window, so that their large requests don't
 * wait a round trip for admission. They are few because each may send a connection's window unasked.
 */
export class HeadStarts {
  readonly #countMax: number;
  /** When each holder last began an upload, oldest first. */
  readonly #holders = new Map<HeadStarter, number>();

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /** Renews a head start, or gives one that is free or has lain idle. */
  ask(starter: HeadStarter, nowMs: number): void {
    if (!this.#holders.delete(starter)) {
      if (!this.#makePlace(nowMs)) return;
      starter.announceHeadStart(true);
    }
    this.#holders.set(starter, nowMs);
  }

  withdraw(starter: HeadStarter): void {
    if (this.#holders.delete(starter)) starter.announceHeadStart(false);
  }

  /** The connection is closed. */
  forget(starter: HeadStarter): void {
    this.#holders.delete(starter);
  }

  #makePlace(nowMs: number): boolean {
    if (this.#holders.size < this.#countMax) return true;
    const [oldest, usedMs] = this.#holders.entries().next().value!;
    if (nowMs - usedMs < uploads.calmMs) return false;
    this.withdraw(oldest);
    return true;
  }
}
