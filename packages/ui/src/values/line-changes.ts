import { diffJson, diffLines } from "diff";
import type { ComparableText } from "./value-format.ts";

/** A line of a comparison; "skipped" stands for a number of equal ones. */
export interface ChangedLine {
  readonly kind: "same" | "added" | "removed" | "skipped";
  readonly text: string;
}

/** Equal lines that are shown before and after a change. */
const CONTEXT_LINES = 3;
/** Beyond this many the comparison would take seconds: all old lines are then followed by all new. */
const CHANGES_MAX = 4_000;

/** The line diff from `before` to `after`. */
export function lineChanges(before: ComparableText, after: ComparableText): ChangedLine[] {
  const [old, now] = [withEnd(before.text), withEnd(after.text)];
  // In JSON a comma that came or went with the next line is no change of this one.
  const areJson = before.isJson && after.isJson;
  const options = { maxEditLength: CHANGES_MAX };
  const changes = (areJson ? diffJson(old, now, options) : diffLines(old, now, options)) ?? [
    { value: old, removed: true, added: false },
    { value: now, removed: false, added: true },
  ];
  return changes.flatMap(({ value, added, removed }, i) => {
    const lines = value === "" ? [] : value.slice(0, -1).split("\n");
    const kind = added ? "added" : removed ? "removed" : "same";
    const shown = lines.map((text): ChangedLine => ({ kind, text }));
    if (kind !== "same") return shown;
    const head = i === 0 ? 0 : CONTEXT_LINES;
    const tail = i === changes.length - 1 ? 0 : CONTEXT_LINES;
    const skipped = shown.length - head - tail;
    // Don't skip a single line: the note that says so would take as much room.
    if (skipped < 2) return shown;
    const text = `${skipped} equal lines`;
    return [...shown.slice(0, head), { kind: "skipped", text }, ...shown.slice(head + skipped)];
  });
}

function withEnd(text: string): string {
  return text === "" || text.endsWith("\n") ? text : `${text}\n`;
}
