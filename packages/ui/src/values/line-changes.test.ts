import { expect, test } from "vitest";
import { lineChanges } from "./line-changes.ts";

const shown = (before: string, after: string, isJson = false) =>
  lineChanges({ text: before, isJson }, { text: after, isJson }).map(
    ({ kind, text }) => `${kind} ${text}`,
  );

test("a change stands between lines that are equal, and the rest is counted", () => {
  const lines = Array.from({ length: 20 }, (_, i) => `line ${i}`);
  expect(shown(lines.join("\n"), lines.with(10, "new").join("\n"))).toEqual([
    "skipped 7 equal lines",
    "same line 7",
    "same line 8",
    "same line 9",
    "removed line 10",
    "added new",
    "same line 11",
    "same line 12",
    "same line 13",
    "skipped 6 equal lines",
  ]);
});

test("a value that appears or goes has only lines of one kind", () => {
  expect(shown("", "a\n\nb")).toEqual(["added a", "added ", "added b"]);
  expect(shown("a", "")).toEqual(["removed a"]);
});

test("a comma behind a line of JSON is no change of it", () => {
  const after = '{\n  "a": 1,\n  "b": 2\n}';
  expect(shown('{\n  "a": 1\n}', after, true)).toEqual([
    "same {",
    'same   "a": 1,',
    'added   "b": 2',
    "same }",
  ]);
});
