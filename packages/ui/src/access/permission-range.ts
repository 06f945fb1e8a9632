import { type Bytes, bytesFromBase64, firstKeyFrom, NO_END, prefixEnd } from "../api/bytes.ts";
import { keyText } from "../api/key-text.ts";
import type { Permission } from "../api/messages.ts";
import type { KeyRange } from "../api/store.ts";

/** The keys that a permission is for; a permission for one key has no end. */
export function rangeOfPermission({ key, range_end }: Permission): KeyRange {
  const start = firstKeyFrom(bytesFromBase64(key));
  const end = bytesFromBase64(range_end);
  return { start, end: end === "" ? `${start}\0` : end };
}

/** The common prefix of all keys in the range, as far as its bounds show it. */
export function prefixOfRange({ start, end }: KeyRange): Bytes {
  if (end === `${start}\0` || end === prefixEnd(start)) return start;
  return "";
}

/** A range for people: "all keys", "/a/ and below", "the key b", "c up to d". */
export function rangeText({ start, end }: KeyRange): string {
  if (end === NO_END)
    return start === "\0" ? "all keys" : `${keyText(start)} and all keys after it`;
  if (end === `${start}\0`) return `the key ${keyText(start)}`;
  if (end === prefixEnd(start)) return `keys that begin with ${keyText(start)}`;
  return `${keyText(start)} up to ${keyText(end)}`;
}

/** Sorts ranges, and merges those that overlap or touch. */
export function mergeRanges(ranges: readonly KeyRange[]): KeyRange[] {
  const sorted = ranges.toSorted((a, b) => (a.start < b.start ? -1 : a.start > b.start ? 1 : 0));
  const merged: KeyRange[] = [];
  for (const range of sorted) {
    const last = merged.at(-1);
    if (last === undefined || (last.end !== NO_END && last.end < range.start)) {
      merged.push(range);
      continue;
    }
    const isLonger = last.end !== NO_END && (range.end === NO_END || range.end > last.end);
    merged[merged.length - 1] = { start: last.start, end: isLonger ? range.end : last.end };
  }
  return merged;
}
