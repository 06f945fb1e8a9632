import type { MainRevision } from "@kvorum/base";
import { extendCrc32c } from "@kvorum/base/checksum";
import type { Position } from "../../../data-dir/stores/position.ts";
import { diagnosticsLimits } from "../limits.ts";

/**
 * The revisions after those of the previous span, up to `revision`, were written between two wall
 * clock times. A span without new revisions is a clock step from `fromMs` to `toMs`.
 */
export interface Span {
  readonly revision: MainRevision;
  /** 0: no lower bound is known. */
  readonly fromMs: number;
  readonly toMs: number;
  /** An entry at which the store had `revision`. Only the low 16 bits of its term are kept. */
  readonly position: Position;
}

/** The revision that was current at a time, or why it is not known. */
export type RevisionAt =
  | {
      readonly kind: "found";
      readonly revision: MainRevision;
      /** The sum of the clock steps since that time. */
      readonly clockStepMs: number;
    }
  | { readonly kind: "unknown"; readonly reason: "future" | "too-old" | "clock-step" | "gap" };

const SPAN_BYTES = 32;
export const TERM_MODULUS = 2 ** 16;

/**
 * Spans in revision order. Memory and file have the same layout, little-endian:
 *
 *     0 revision (double) | 8 fromMs | 14 toMs | 20 index | 26 term | 28 CRC-32C | 32
 */
export class TimeSpans {
  readonly #crcSeed: number;
  readonly #spansMax: number;
  #bytes: Buffer = Buffer.alloc(0);
  #count = 0;
  /** The indexes of the clock steps. Between two of them, `toMs` never decreases. */
  #steps: number[] = [];

  /** @param options.crcSeed differs between members, so another member's file is not taken */
  constructor(options: { readonly crcSeed: number; readonly spansMax?: number }) {
    this.#crcSeed = options.crcSeed;
    this.#spansMax = options.spansMax ?? diagnosticsLimits.spansMax;
  }

  /** A view that is valid until the next `shrink`. */
  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.#count * SPAN_BYTES);
  }

  get last(): Span | undefined {
    return this.#count === 0 ? undefined : this.#at(this.#count - 1);
  }

  get isFull(): boolean {
    return this.#count >= this.#spansMax;
  }

  /** Takes over `bytes` up to the first corrupt span, without the last spans that `isStale`. */
  load(bytes: Buffer, isStale: (span: Span) => boolean): void {
    this.#bytes = bytes;
    const isIntact = (start: number) =>
      start + SPAN_BYTES <= bytes.length && bytes.readUInt32LE(start + 28) === this.#crc(start);
    while (isIntact(this.#count * SPAN_BYTES)) this.#count++;
    while (this.#count > 0 && isStale(this.#at(this.#count - 1))) this.#count--;
    for (let i = 1; i < this.#count; i++) if (this.#isStep(i)) this.#steps.push(i);
  }

  add({ revision, fromMs, toMs, position }: Span): void {
    const start = this.#count * SPAN_BYTES;
    if (start + SPAN_BYTES > this.#bytes.length) {
      const spans = Math.max(this.#count + 1, Math.min(2 * this.#count, this.#spansMax));
      const grown = Buffer.alloc(spans * SPAN_BYTES);
      grown.set(this.bytes);
      this.#bytes = grown;
    }
    const bytes = this.#bytes;
    bytes.writeDoubleLE(revision, start);
    bytes.writeUIntLE(fromMs, start + 8, 6);
    bytes.writeUIntLE(toMs, start + 14, 6);
    bytes.writeUIntLE(position.index, start + 20, 6);
    bytes.writeUInt16LE(position.term % TERM_MODULUS, start + 26);
    bytes.writeUInt32LE(this.#crc(start), start + 28);
    if (this.#isStep(this.#count)) this.#steps.push(this.#count);
    this.#count++;
  }

  /** Frees a quarter: first by merging spans to about a second, then by dropping the oldest. */
  shrink(): void {
    const kept: Span[] = [];
    for (let i = this.#count - 1; i >= 0 && kept.length < this.#spansMax * 0.75; i--) {
      let span = this.#at(i);
      while (i > 1 && !this.#isStep(i) && !this.#isStep(i - 1)) {
        const { fromMs } = this.#at(i - 1);
        if (span.toMs - fromMs > diagnosticsLimits.mergedSpanMsMax) break;
        span = { ...span, fromMs };
        i--;
      }
      kept.push(span);
    }
    // The oldest span now stands for all earlier revisions, too.
    kept.push({ ...kept.pop()!, fromMs: 0 });
    this.#bytes = Buffer.alloc(this.#bytes.length);
    this.#count = 0;
    this.#steps = [];
    for (const span of kept.reverse()) this.add(span);
  }

  /** The end of the revision's span, if that is short enough. */
  timeOf(revision: MainRevision): number | undefined {
    const i = firstWhere({ low: 0, high: this.#count }, (at) => this.#revisionAt(at) >= revision);
    if (i === this.#count) return undefined;
    const { fromMs, toMs } = this.#at(i);
    return fromMs > 0 && toMs - fromMs <= diagnosticsLimits.uncertaintyMsMax ? toMs : undefined;
  }

  /**
   * The newest revision that was certainly written by `timeMs`. It is unknown if a later revision
   * may have been written well before that time, too.
   * @param present.confirmedMs revisions after the last span were written later than this
   */
  revisionAt(
    timeMs: number,
    present: { readonly nowMs: number; readonly confirmedMs: number },
  ): RevisionAt {
    const periods = this.#periods(present.nowMs);
    const [period, another] = periods.filter((one) => one.fromMs <= timeMs && timeMs <= one.toMs);
    if (period === undefined || another !== undefined) {
      const isOld = periods.every(({ fromMs }) => timeMs < fromMs);
      const reason = timeMs > present.nowMs ? "future" : isOld ? "too-old" : "clock-step";
      return { kind: "unknown", reason };
    }
    const i = firstWhere(period, (at) => this.#at(at).toMs > timeMs) - 1;
    let next = i + 1;
    while (next < this.#count && this.#isStep(next)) next++;
    const nextFromMs = next < this.#count ? this.#at(next).fromMs : present.confirmedMs;
    const sinceMs = timeMs - diagnosticsLimits.uncertaintyMsMax;
    // A lower bound from after a step is later than `timeMs`, whatever the clock said.
    const isBounded = next > i + 1 ? nextFromMs > 0 : nextFromMs >= sinceMs;
    if (!isBounded && (this.#isStep(i) || this.#at(i).fromMs < sinceMs)) {
      return { kind: "unknown", reason: "gap" };
    }
    const steps = this.#steps.filter((at) => at > i).map((at) => this.#at(at));
    const clockStepMs = steps.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
    return { kind: "found", revision: this.#revisionAt(i), clockStepMs };
  }

  /** The spans `[low, high)` between clock steps, and the times that the clock showed meanwhile. */
  #periods(nowMs: number): { low: number; high: number; fromMs: number; toMs: number }[] {
    if (this.#count === 0) return [];
    return [0, ...this.#steps].map((low, i) => {
      const high = this.#steps[i] ?? this.#count;
      const toMs = high < this.#count ? this.#at(high).fromMs : nowMs;
      return { low, high, fromMs: this.#at(low).toMs, toMs };
    });
  }

  #isStep(i: number): boolean {
    return i > 0 && this.#revisionAt(i) === this.#revisionAt(i - 1);
  }

  #revisionAt(i: number): MainRevision {
    return this.#bytes.readDoubleLE(i * SPAN_BYTES);
  }

  #at(i: number): Span {
    const bytes = this.#bytes;
    const start = i * SPAN_BYTES;
    return {
      revision: this.#revisionAt(i),
      fromMs: bytes.readUIntLE(start + 8, 6),
      toMs: bytes.readUIntLE(start + 14, 6),
      position: { index: bytes.readUIntLE(start + 20, 6), term: bytes.readUInt16LE(start + 26) },
    };
  }

  #crc(start: number): number {
    return extendCrc32c(this.#bytes, this.#crcSeed, start, start + 28);
  }
}

/** Bisects `[low, high)`; `high` if `holds` is false for all. */
function firstWhere(
  { low, high }: { readonly low: number; readonly high: number },
  holds: (i: number) => boolean,
): number {
  let [from, to] = [low, high];
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (holds(middle)) to = middle;
    else from = middle + 1;
  }
  return from;
}
