import { randomInt } from "node:crypto";
import type { Clock, LogIndex, Timer } from "@kvorum/base";
import type { AuthInfo } from "../auth-info.ts";
import { authLimits } from "../limits.ts";
import { IDLE, type Tokens, type Waiter } from "./tokens.ts";

interface Held {
  readonly username: string;
  expiresMs: number;
}

interface Waiting {
  readonly index: LogIndex;
  readonly untilMs: number;
  readonly waiter: Waiter;
  readonly resolve: () => void;
}

const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

/**
 * Unguessable tokens, kept in memory: 16 letters, a dot, and the index of the entry before the
 * login's. Every member creates the same token when it applies the login; a member that has not
 * applied it yet makes the call wait. A token stays valid as long as it is used on this member.
 */
export class SimpleTokens implements Tokens {
  readonly #clock: Clock;
  readonly #ttlMs: number;
  readonly #appliedIndex: () => LogIndex;
  /** In the order of their last use, to the second, which is the order in which they expire. */
  readonly #held = new Map<string, Held>();
  #waiting: Waiting[] = [];
  #timer: Timer | undefined;

  constructor(options: {
    readonly clock: Clock;
    readonly ttlMs: number;
    readonly appliedIndex: () => LogIndex;
  }) {
    this.#clock = options.clock;
    this.#ttlMs = options.ttlMs;
    this.#appliedIndex = options.appliedIndex;
  }

  newPrefix(): string {
    const letters = Array.from(
      { length: authLimits.tokenPrefixLetters },
      () => LETTERS[randomInt(LETTERS.length)],
    );
    return letters.join("");
  }

  issue(login: {
    readonly username: string;
    readonly prefix: string;
    readonly index: LogIndex;
  }): string {
    const { username, prefix, index } = login;
    const token = `${prefix}.${index}`;
    this.#dropExpired();
    this.#held.set(token, { username, expiresMs: this.#clock.nowMs() + this.#ttlMs });
    return token;
  }

  holder(
    token: string,
    revision: () => number,
    waiter: Waiter,
  ): AuthInfo | undefined | Promise<AuthInfo | undefined> {
    // If the token is held, its login entry has already been applied here.
    if (this.#held.has(token)) return this.#use(token, revision(), waiter);
    if (!this.isAhead(token)) return undefined;
    return this.#applied(indexOf(token)! + 1, waiter).then(() =>
      this.#use(token, revision(), waiter),
    );
  }

  nameOf(token: string): string | undefined {
    return this.#held.get(token)?.username;
  }

  isAhead(token: string): boolean {
    const index = indexOf(token);
    return !this.#held.has(token) && index !== undefined && this.#appliedIndex() <= index;
  }

  forget(username: string): void {
    for (const [token, held] of this.#held) {
      if (held.username === username) this.#held.delete(token);
    }
  }

  forgetAll(): void {
    this.#held.clear();
  }

  #use(token: string, revision: number, waiter: Waiter): AuthInfo | undefined {
    const held = this.#held.get(token);
    if (held === undefined) return undefined;
    const nowMs = this.#clock.nowMs();
    const expiresMs = nowMs + this.#ttlMs;
    if (nowMs > held.expiresMs) {
      this.#held.delete(token);
      return undefined;
    }
    // Reinsert at most once a second: each reinsertion slows lookups until V8 rebuilds the map.
    if (Math.floor(expiresMs / 1_000) !== Math.floor(held.expiresMs / 1_000)) {
      // Checked only here, to cost nothing: an idle call may extend a token to the end of its second.
      if (waiter.metadata?.get(IDLE) === "1") return { username: held.username, revision };
      this.#held.delete(token);
      this.#held.set(token, held);
    }
    held.expiresMs = expiresMs;
    return { username: held.username, revision };
  }

  #dropExpired(): void {
    const nowMs = this.#clock.nowMs();
    for (const [token, { expiresMs }] of this.#held) {
      if (expiresMs >= nowMs) return;
      this.#held.delete(token);
    }
  }

  /** Resolves when the index is applied, nobody waits for it any more, or it takes too long. */
  #applied(index: LogIndex, waiter: Waiter): Promise<void> {
    return new Promise((resolve) => {
      const nowMs = this.#clock.nowMs();
      // Refuse before the deadline: a caller that merely times out would keep using its token.
      const patienceMs = ((waiter.deadlineMs ?? Number.POSITIVE_INFINITY) - nowMs) / 2;
      const untilMs = nowMs + Math.min(authLimits.tokenWaitMs, patienceMs);
      this.#waiting.push({ index, untilMs, waiter, resolve });
      this.#timer ??= this.#clock.every(authLimits.appliedIndexPollMs, () => this.#check());
    });
  }

  #check(): void {
    const appliedIndex = this.#appliedIndex();
    const nowMs = this.#clock.nowMs();
    const isOver = ({ index, untilMs, waiter }: Waiting) =>
      index <= appliedIndex || waiter.cancelled || nowMs >= untilMs;
    const over = this.#waiting.filter(isOver);
    this.#waiting = this.#waiting.filter((waiting) => !isOver(waiting));
    if (this.#waiting.length === 0) {
      this.#timer?.clear();
      this.#timer = undefined;
    }
    for (const { resolve } of over) resolve();
  }
}

/** The number behind the one dot of a token; undefined for anything else. */
function indexOf(token: string): LogIndex | undefined {
  const [, index, ...rest] = token.split(".");
  if (index === undefined || rest.length > 0 || !/^\d+$/.test(index)) return undefined;
  return BigInt(index) < 1n << 64n ? Number(index) : undefined;
}
