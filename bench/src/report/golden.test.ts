import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { renderChart } from "./chart.ts";
import { readReport } from "./read-report.ts";
import { renderHtml, renderMarkdown, renderText } from "./render.ts";
import { REPORTS } from "./test-reports.ts";

/** The files in testdata/golden are snapshots of these tests, which `--update` rewrites. */

const TESTDATA = "../../testdata";
const saved = (name: string) =>
  readReport(fileURLToPath(new URL(`${TESTDATA}/${name}.json`, import.meta.url)));

const ALL = {
  ...REPORTS,
  "advise-0.1.0": saved("self-comparisons/advise-idle-machine"),
  "compare-0.1.0": saved("self-comparisons/compare-busy-machine"),
};

describe.each(Object.entries(ALL))("a report of %s", (name, report) => {
  const golden = (form: string): string => `${TESTDATA}/golden/${name}.${form}.txt`;

  it("on a wide and on a narrow terminal", async () => {
    const screens = new Set([renderText(report, undefined), renderText(report, 60)]);
    await expect(`${[...screens].join("\n\n")}\n`).toMatchFileSnapshot(golden("screen"));
  });

  it("as Markdown", async () => {
    await expect(`${renderMarkdown([report])}\n`).toMatchFileSnapshot(golden("markdown"));
  });

  it("as HTML", async () => {
    // Without the style and the plots' grids, which are most of it, and with lines for a diff.
    const html = renderHtml(report)
      .replace(/<style>.*<\/style>/s, "")
      .replace(/<path class="grid"[^>]*><text[^>]*>([^<]*)<\/text>/g, "$1; ")
      .replace(/(?=<(h\d|p|tr|figure|dl)[ >])/g, "\n");
    await expect(html).toMatchFileSnapshot(golden("page"));
  });
});

it("draws the chart of a replay and a comparison", async () => {
  await expect(renderChart([REPORTS.compare, REPORTS.replay])).toMatchFileSnapshot(
    `${TESTDATA}/golden/chart.txt`,
  );
});
