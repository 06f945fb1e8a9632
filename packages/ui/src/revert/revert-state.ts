import {
  parseTime,
  Revert,
  type RevertAction,
  type RevertChange,
  type RevertPlan,
  type RevertProblem,
  type RevertProgress,
  type StoredKey,
} from "@kvorum/base/keyspace";
import { signal } from "@preact/signals";
import {
  arrayOfBytes,
  type Bytes,
  binaryOf,
  bytesToBase64,
  firstKeyFrom,
  prefixEnd,
} from "../api/bytes.ts";
import { CallError, Code, callErrorOf } from "../api/call-error.ts";
import type { Diagnostics, PastTime } from "../api/diagnostics.ts";
import type { Gateway } from "../api/gateway.ts";
import { bytesOfKeyText, keyText } from "../api/key-text.ts";
import type { RangeResponse } from "../api/messages.ts";
import { integerText, parseInteger } from "../parts/number-text.ts";
import { previewOf } from "../values/preview.ts";
import { compactedRevision, revertStore } from "./revert-store.ts";

/** Keys that are kept of each list; the counts cover all. */
const LISTED_KEYS_MAX = 1_000;
const FNV_PRIME = 16_777_619;

type KeyLists<Kind extends string> = Partial<Record<Kind, ListedKey[]>>;

export interface ListedKey {
  readonly key: Bytes;
  /** In a plan: the value in one line, as of the plan and after the revert. Undefined: no key. */
  readonly values?: { readonly now: string | undefined; readonly reverted: string | undefined };
}

export interface PlannedStep {
  readonly kind: "planned";
  readonly revert: Revert;
  readonly toRevision: number;
  /** The time that was typed, since 1970; undefined for a revision or an age. */
  readonly timeMs: number | undefined;
  /** By how much the member's clock was stepped since the time that was asked for. */
  readonly clockStepMs: number;
  /** The revision that the plan was made at. */
  readonly plannedAt: number;
  readonly plan: RevertPlan;
  /** Covers every key and value that the plan changes. */
  readonly checksum: number;
  readonly keys: KeyLists<RevertAction>;
}

export interface WritingStep {
  readonly kind: "writing" | "done" | "interrupted";
  readonly toRevision: number;
  readonly progress: RevertProgress;
  readonly keys: KeyLists<RevertProblem>;
}

export interface RevertStateOptions {
  readonly gateway: Pick<Gateway, "call" | "watch">;
  readonly diagnostics: Pick<Diagnostics, "revisionAt">;
  /** Called after a revert, whether or not it was complete. */
  readonly onWritten: () => void;
}

/** The state of the Revert view. A revert keeps running while another view is open. */
export class RevertState {
  readonly prefix = signal("");
  readonly target = signal("");
  readonly step = signal<{ readonly kind: "idle" | "planning" } | PlannedStep | WritingStep>(IDLE);
  readonly error = signal<CallError | undefined>(undefined);
  /** With an error about a target that is too old: the oldest revision that is not compacted. */
  readonly firstRevision = signal<number | undefined>(undefined);
  readonly #options: RevertStateOptions;
  #aborter = new AbortController();

  constructor(options: RevertStateOptions) {
    this.#options = options;
  }

  get isWriting(): boolean {
    return this.step.value.kind === "writing";
  }

  /** Fills in the fields, and plans if `revision` is not 0. It leaves a running revert alone. */
  prepare(prefix: Bytes, revision: number): void {
    if (this.isWriting) return;
    this.discard();
    this.prefix.value = keyText(prefix);
    this.target.value = revision === 0 ? "" : integerText(revision);
    if (prefix !== "" && revision !== 0) void this.plan();
  }

  /** Drops the plan, so that none is ever confirmed for other fields than those on show. */
  readonly discard = (): void => {
    if (this.isWriting) return;
    this.#aborter.abort();
    this.step.value = IDLE;
    this.error.value = undefined;
    this.firstRevision.value = undefined;
  };

  async plan(): Promise<void> {
    if (this.isWriting) return;
    this.discard();
    this.#aborter = new AbortController();
    const { signal } = this.#aborter;
    this.step.value = { kind: "planning" };
    try {
      const planned = await this.#readPlan(signal);
      if (!signal.aborted) this.step.value = planned;
    } catch (error) {
      if (signal.aborted) return;
      this.step.value = IDLE;
      await this.#fail(callErrorOf(error), signal);
    }
  }

  async apply(): Promise<void> {
    const planned = this.step.peek();
    if (planned.kind !== "planned") return;
    const { revert, toRevision } = planned;
    const { signal } = this.#aborter;
    const keys: KeyLists<RevertProblem> = {};
    const step = { toRevision, progress: revert.progress, keys };
    this.step.value = { kind: "writing", ...step };
    // "10m" would mean another revision when the rest is planned after an interruption.
    this.target.value = integerText(toRevision);
    let isDone = false;
    try {
      // A revert reads its two revisions again, and after a restore they may hold other data.
      if ((await planOf(revert)).checksum !== planned.checksum) {
        const text = "the cluster was restored or replaced after this plan, so nothing was written";
        throw new CallError(Code.failedPrecondition, text);
      }
      isDone = await revert.apply((key, problem) => list(keys, problem, () => ({ key })), signal);
    } catch (error) {
      const failure = callErrorOf(error);
      if (failure.code !== Code.cancelled || !signal.aborted) void this.#fail(failure, signal);
    }
    this.step.value = { kind: isDone ? "done" : "interrupted", ...step };
    this.#options.onWritten();
  }

  /** Ends the planning, or the writing after the transaction in flight. */
  stop(): void {
    if (this.isWriting) this.#aborter.abort();
    else this.discard();
  }

  async #fail(error: CallError, signal: AbortSignal): Promise<void> {
    this.error.value = error;
    if (!/has been compacted|^unknown time/.test(error.message)) return;
    // The error is on show already, and stays without the revision if that can't be found.
    const first = await compactedRevision(this.#options.gateway, this.#span().start, signal).catch(
      () => undefined,
    );
    if (!signal.aborted) this.firstRevision.value = first;
  }

  #span() {
    const prefix = bytesOfKeyText(this.prefix.peek());
    return { start: firstKeyFrom(prefix), end: prefixEnd(prefix) };
  }

  async #readPlan(signal: AbortSignal): Promise<PlannedStep> {
    const { gateway } = this.#options;
    const span = this.#span();
    const target = parseTarget(this.target.peek());
    const timeMs = "timeMs" in target ? target.timeMs : undefined;
    const { revision: toRevision, clockStepMs } = await this.#resolveTarget(target, signal);
    const probe = { key: bytesToBase64(span.start), count_only: true };
    const { header } = await gateway.call<RangeResponse>("kv/range", probe, { signal });
    const plannedAt = Number(header?.revision);
    const options = { ...span, toRevision, plannedAt };
    const revert = new Revert(revertStore(gateway, { signal }), options);
    const found = await planOf(revert);
    return { kind: "planned", revert, toRevision, timeMs, clockStepMs, plannedAt, ...found };
  }

  async #resolveTarget(target: RevertTarget, signal: AbortSignal) {
    const { diagnostics } = this.#options;
    if ("revision" in target) return { ...target, clockStepMs: 0 };
    return diagnostics.revisionAt(target, { signal }).catch((cause: unknown) => {
      const { code, message } = callErrorOf(cause);
      if (code !== Code.outOfRange && code !== Code.unimplemented) throw cause;
      throw new CallError(code, `unknown time: ${message}`, { cause });
    });
  }
}

const IDLE = { kind: "idle" } as const;

async function planOf(revert: Revert): Promise<Pick<PlannedStep, "plan" | "keys" | "checksum">> {
  const keys: KeyLists<RevertAction> = {};
  let checksum = 0;
  const plan = await revert.plan((key, action, change) => {
    list(keys, action, () => listed(change));
    for (const bytes of [arrayOfBytes(key), change.planned?.value, change.old?.value]) {
      // FNV-1a, with the length between the parts.
      checksum = Math.imul(checksum ^ (bytes?.length ?? -1), FNV_PRIME);
      for (const byte of bytes ?? []) checksum = Math.imul(checksum ^ byte, FNV_PRIME);
    }
  });
  return { plan, keys, checksum };
}

function list<Kind extends string>(lists: KeyLists<Kind>, kind: Kind, row: () => ListedKey): void {
  lists[kind] ??= [];
  if (lists[kind].length < LISTED_KEYS_MAX) lists[kind].push(row());
}

function listed({ key, planned, old }: RevertChange): ListedKey {
  // Without the copy, a slice of a string keeps the whole value in memory.
  const line = (kv: StoredKey | undefined) => kv && structuredClone(previewOf(binaryOf(kv.value)));
  return { key, values: { now: line(planned), reverted: line(old) } };
}

type RevertTarget = { readonly revision: number } | PastTime;

/**
 * Reads what to revert to: a revision, an age such as "1h30m", or a time. A time without a zone is
 * the browser's, as the console prints it.
 * @throws CallError
 */
export function parseTarget(typed: string): RevertTarget {
  const text = typed.trim();
  const revision = parseInteger(text);
  if (revision) return { revision };
  const time = parseTime(text, { withoutZone: "local" });
  if (time.kind === "time") return { timeMs: time.timeMs };
  const agoMs = time.kind === "ago" ? Math.ceil(time.agoMs) : 0;
  if (agoMs > 0 && Number.isSafeInteger(agoMs)) return { agoMs };
  const why =
    time.kind === "invalid"
      ? time.why
      : "is no revision or time: write 3,159, or 10m for ten minutes ago, or 2027-01-03 14:05";
  throw new CallError(Code.invalidArgument, `"${text}" ${why}`);
}
