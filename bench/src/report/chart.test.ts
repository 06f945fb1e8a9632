import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { renderChart } from "./chart.ts";
import { readReport } from "./read-report.ts";
import { renderMarkdown } from "./render.ts";

const RECORDED = "../../testdata/self-comparisons/compare-busy-machine.json";
const report = readReport(fileURLToPath(new URL(RECORDED, import.meta.url)));
const openLoop = { ...report, options: { ...report.options, loop: "open, 5000/s" } };

it("draws a bar up to each ratio, with whiskers at its interval", () => {
  const runs = report.runs
    .filter(({ workload }) => workload === "put")
    .map((run) => {
      const ratePerSecond = run.target === report.targets[0]!.name ? 100 : 400;
      return { ...run, result: { ...run.result, ratePerSecond } };
    });
  const svg = renderChart([{ ...report, runs }]);
  const numbers = (pattern: RegExp): number[] => pattern.exec(svg)!.slice(1).map(Number);
  const [zero = 0, width = 0] = numbers(/<rect class="s0" x="(\d+)" y="\d+" width="(\d+)"/);
  const [one = 0] = numbers(/class="one" d="M(\d+)/);
  const whisker = numbers(/class="whisker" d="M(\d+) .*H(\d+)/);
  const ratios = [zero + width, ...whisker].map((x) => ((x - zero) / (one - zero)).toFixed(1));
  expect(ratios).toEqual(["4.0", "3.8", "4.2"]);
  expect(svg).toContain("4.00x, 3.81-4.20");
  expect(svg).not.toMatch(/NaN|undefined/);
});

it("refuses a report whose rates have no intervals, or were set by --rate", () => {
  const oneRound = { ...report, runs: report.runs.filter(({ round }) => round === 0) };
  for (const other of [oneRound, openLoop]) {
    expect(() => renderChart([other])).toThrow("--chart needs a report of two servers");
  }
});

it("takes the tables' latencies only from a run with --rate, and no rates from it", () => {
  expect(renderMarkdown([report])).not.toContain("p99");
  expect(renderMarkdown([openLoop])).toMatch(/Latency at 5,000 requests a second.*\| put, p99 \|/s);
  expect(renderMarkdown([openLoop])).not.toContain("| put |");
});
