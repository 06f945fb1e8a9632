import { expect, test } from "vitest";
import type { Sample } from "../host-api.ts";
import { mergeSamples, plotRows } from "./member-curves.ts";

const sample = (timeMs: number, putsPerSecond = 0): Sample => ({
  timeMs,
  putsPerSecond,
  deletesPerSecond: 0,
  rangesPerSecond: 0,
  txnsPerSecond: 0,
  requests: null,
  logSyncs: null,
  commits: null,
  memoryBytes: null,
  sizeBytes: null,
});
const member = (id: string, ...samples: Sample[]) => ({
  id,
  name: id,
  engine: "lmdb",
  problem: null,
  current: undefined,
  samples,
});

test("samples of one interval share a time, and a gap stays one", () => {
  const curves = [
    member("a", sample(5_000, 1), sample(10_010, 2), sample(20_000, 4)),
    member("b", sample(9_990, 5)),
  ];
  expect(plotRows(curves, 5_000, (s) => s.putsPerSecond)).toEqual([
    [5, 10, 15, 20],
    [1, 2, null, 4],
    [null, 5, null, null],
  ]);
});

test("samples that come twice count once, and old ones go", () => {
  const hour = 3_600_000;
  const before = [member("a", sample(5_000), sample(hour))];
  const response = { intervalMs: 5_000, timeMs: hour + 5_000 };
  const merged = mergeSamples(before, {
    ...response,
    members: [member("a", sample(hour), sample(hour + 5_000))],
  });
  expect(merged[0]?.samples.map(({ timeMs }) => timeMs)).toEqual([hour, hour + 5_000]);
});

test("a member that has stopped responding has no current sample", () => {
  const members = [
    member("running", sample(55_000)),
    member("silent", sample(5_000)),
    { ...member("stopped", sample(55_000)), problem: "connection refused" },
  ];
  const curves = mergeSamples([], { intervalMs: 5_000, timeMs: 60_000, members });
  expect(curves.map(({ current }) => current?.timeMs)).toEqual([55_000, undefined, undefined]);
});
