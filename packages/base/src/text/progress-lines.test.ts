import { expect, test } from "vitest";
import { type ProgressFields, progressLines } from "./progress-lines.ts";

/** The lines for reports of the form [second, done, total]. */
function linesOf(reports: readonly (readonly [number, number, number])[]): ProgressFields[] {
  let nowMs = 0;
  const lines: ProgressFields[] = [];
  const onProgress = progressLines({ nowMs: () => nowMs }, "bytes", (line) => lines.push(line));
  for (const [second, done, total] of reports) {
    nowMs = 1000 * second;
    onProgress(done, total);
  }
  return lines;
}

test("long work gets a line every ten seconds, with the time left", () => {
  const reports = Array.from({ length: 25 }, (_, i) => [100 + i, 50 + 10 * i, 1050] as const);
  expect(linesOf(reports)).toEqual([
    { "done-bytes": 150, "total-bytes": 1050, "time-left": "1m30s" },
    { "done-bytes": 250, "total-bytes": 1050, "time-left": "1m20s" },
  ]);
  expect(linesOf(reports.slice(0, 10))).toEqual([]);
});

test.each([
  ["nothing has moved", 5, 100],
  ["the total was too low", 200, 100],
  ["the total is unknown", 200, 0],
])("the time left is unknown if %s", (_, done, total) => {
  const lines = linesOf([
    [0, 5, total],
    [10, done, total],
  ]);
  expect(lines).toMatchObject([{ "total-bytes": Math.max(done, total), "time-left": "?" }]);
});

test("work that begins again is timed from there", () => {
  const lines = linesOf([
    [0, 80, 100],
    [30, 0, 100],
    [40, 50, 100],
  ]);
  expect(lines).toEqual([{ "done-bytes": 50, "total-bytes": 100, "time-left": "10s" }]);
});
