import { extendCrc32c } from "@kvorum/base/checksum";
import { limits } from "../limits.ts";

/** The sum as it was at some moment. Only `RecordSum` reads and changes it. */
export interface SumMark {
  /** Where that moment is in the gathered bytes; `SUMMED` once `value` is known. */
  offset: number;
  value: number;
}

/**
 * A running CRC-32C of the records that writes add, in their order. It is equal on members that
 * have applied the same entries alike. A revision's records count once the revision has ended.
 *
 * A native call costs as much as summing a few thousand bytes, so the records are gathered first.
 * The owner needs the sum after each entry, but keeps only a few of those values. So it takes
 * marks, which are computed together with the gathered bytes:
 *
 *   #crc | record | record | record | record | record of an open revision |
 *                          ^ a mark          ^ #ended                     ^ #length
 */
export class RecordSum {
  /** Counts the calls of `restart`. */
  restarts = 0;
  readonly #gathered = Buffer.allocUnsafeSlow(limits.sumGatherBytes);
  #length = 0;
  /** The sum of everything before the gathered bytes. */
  #crc = 0;
  readonly #marks: SumMark[] = [];
  readonly #ended = this.createMark();

  /** The sum of the revisions that have ended. It costs native calls: don't read it per entry. */
  get value(): number {
    return this.valueAt(this.#ended);
  }

  /** Continues from another sum. An open revision must then begin again and add its records. */
  restart(value: number): void {
    this.#sumGathered();
    this.#ended.value = value;
    this.restarts++;
  }

  /** A mark is never released, so reuse it. */
  createMark(): SumMark {
    const mark = { offset: SUMMED, value: 0 };
    this.#marks.push(mark);
    return mark;
  }

  /** Makes `mark` stand for the present `value`, without computing that. */
  setMark(mark: SumMark): void {
    mark.offset = this.#ended.offset;
    mark.value = this.#ended.value;
  }

  valueAt(mark: SumMark): number {
    if (mark.offset !== SUMMED) this.#sumGathered();
    return mark.value;
  }

  /** Drops the records of a revision that has not ended. */
  beginRevision(): void {
    const { offset, value } = this.#ended;
    this.#length = offset === SUMMED ? 0 : offset;
    if (offset === SUMMED) this.#crc = value;
  }

  /** Adds the record `bytes[start, end)` to the open revision. */
  add(bytes: Buffer, start: number, end: number): void {
    if (this.#length + end - start > this.#gathered.length) this.#sumGathered();
    if (end - start > this.#gathered.length) this.#crc = extendCrc32c(bytes, this.#crc, start, end);
    else this.#length += bytes.copy(this.#gathered, this.#length, start, end);
  }

  endRevision(): void {
    this.#ended.offset = this.#length;
  }

  #sumGathered(): void {
    const marks = this.#marks.filter(({ offset }) => offset !== SUMMED);
    let start = 0;
    for (const mark of marks.sort((left, right) => left.offset - right.offset)) {
      this.#crc = mark.value = extendCrc32c(this.#gathered, this.#crc, start, mark.offset);
      start = mark.offset;
      mark.offset = SUMMED;
    }
    this.#crc = extendCrc32c(this.#gathered, this.#crc, start, this.#length);
    this.#length = 0;
  }
}

const SUMMED = -1;
