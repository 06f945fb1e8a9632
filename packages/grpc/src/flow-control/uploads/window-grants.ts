import { uploads } from "../../limits.ts";

export interface WindowGrantee {
  /** Tells the client whether its streams begin with the full window. */
  announceWindowGrant(isGiven: boolean): void;
}

/**
 * Grants a few connections the full initial stream window, so that their large requests don't wait
 * a round trip for admission. Only a few get it, because each may then send a whole connection
 * window without admission.
 */
export class WindowGrants {
  readonly #countMax: number;
  /** When each holder last began an upload, oldest first. */
  readonly #holders = new Map<WindowGrantee, number>();

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /** Renews the connection's grant, or gives it one that is free or idle. */
  ask(starter: WindowGrantee, nowMs: number): void {
    if (!this.#holders.delete(starter)) {
      if (!this.#freeSlot(nowMs)) return;
      starter.announceWindowGrant(true);
    }
    this.#holders.set(starter, nowMs);
  }

  withdraw(starter: WindowGrantee): void {
    if (this.#holders.delete(starter)) starter.announceWindowGrant(false);
  }

  /** The connection is closed. */
  forget(starter: WindowGrantee): void {
    this.#holders.delete(starter);
  }

  #freeSlot(nowMs: number): boolean {
    if (this.#holders.size < this.#countMax) return true;
    const [oldest, usedMs] = this.#holders.entries().next().value!;
    if (nowMs - usedMs < uploads.calmMs) return false;
    this.withdraw(oldest);
    return true;
  }
}
