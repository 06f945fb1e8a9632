import { expect, it } from "vitest";
import { recordsOf, reportedRows } from "../../compare/run-parts.ts";
import type { Comparison } from "../../compare/run-record.ts";
import { rowAlone } from "../../compare/settings.ts";
import type { ClientReport } from "../../kubernetes/client-process.ts";
import { clientPhases } from "../../kubernetes/phases.ts";
import { PROFILES } from "../../kubernetes/profile.ts";
import { renderHtml, renderMarkdown, renderText } from "../render.ts";

const PHASES = clientPhases(PROFILES.quick).filter(({ name }) =>
  ["update-watched", "steady"].includes(name),
);
const ROWS = PHASES.map(({ prepare: _, ...phase }) =>
  rowAlone({ ...phase, run: () => Promise.reject() }),
);

const calls = (latencyMs: number, more = {}) => ({
  // The ends of calls, in no order.
  samples: [900, 100, 500].flatMap((endMs) => [endMs * 1000, latencyMs * 1000]),
  errors: {},
  count: 0,
  seconds: 0,
  ...more,
});

/** A report of two seconds, in which events took twice as long. */
const SEEN: ClientReport = {
  seconds: 2,
  calls: {
    update: calls(5),
    get: calls(1),
    event: calls(8, { count: 300, seconds: 4 }),
    "client delay": calls(0.5),
  },
  figures: {},
  clientCpuSeconds: 1.2,
};

const RESULTS = await Promise.all(PHASES.map((phase) => phase.run({ run: async () => SEEN })));

const report: Comparison = {
  kind: "kubernetes-load",
  startedAt: "2026-01-01T00:00:00.000Z",
  machine: {},
  failures: [],
  options: { rounds: 1, data: "3 pods" },
  targets: [{ name: "etcd", isReference: true }],
  workloads: ROWS.flatMap(reportedRows),
  runs: PHASES.flatMap((phase, i) =>
    recordsOf({
      workload: phase.name,
      target: "etcd",
      round: 0,
      result: RESULTS[i]!,
      cpuSeconds: 0.6,
      rssBytes: 2 ** 20,
      writeAmplification: undefined,
      usage: [1, 2, 3, 4, 5, 6, 7, 8].map((i) => ({ atMs: i, processors: i, rssBytes: i })),
    }),
  ),
};

it("has a line for each figure that was measured, with those of the parts", () => {
  const lines = [...renderText(report, undefined).matchAll(/^(\S.*?) {2,}(.*)$/gm)].map((row) =>
    row.slice(1),
  );
  expect(Object.fromEntries(lines)).toMatchObject({
    "update-watched: time": "2 s",
    "update-watched: rate": "1.5/s",
    "update-watched: p99": "too few calls",
    // 0.6 s for three updates and three gets.
    "update-watched: CPU time per call": "100 ms",
    "update-watched: client: CPU time": "200 ms",
    "update-watched: event: rate": "75/s",
    "update-watched: event: p50": "8 ms",
    "steady: update: p50": "5 ms",
    "steady: client delay: p50": "500 us",
    "steady: memory after it": "1.0 MiB",
  });
  const labels = lines.map(([label]) => label);
  // A rate that was given, processor time of a part, and a kind of calls that there was not.
  for (const none of [
    "steady: rate",
    "steady: get: CPU time per call",
    "steady: get: client: CPU time",
    "steady: renew: p50",
  ])
    expect(labels).not.toContain(none);
});

it("makes a short table for the docs", () => {
  const text = renderMarkdown([report]);
  expect(text).toContain("etcd's own Go client: 3 pods. One round");
  expect(text).toContain("| update-watched: rate | 1.5/s |");
  expect(text).toContain("| update-watched: CPU time per call | 100 ms |");
  expect(text).not.toMatch(/update-watched: p50|: client/);
});

it("draws the course of latencies at a steady rate, and of what the server used", () => {
  const html = renderHtml(report);
  expect(html).toContain("Latency over time");
  expect(html).toContain("CPU cores that the server keeps busy");
  expect(html).toContain("3 pods");
});
