import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { readReport } from "../report/read-report.ts";
import { renderHtml, renderMarkdown, renderText } from "../report/render.ts";

/** Real reports of `--engines lmdb,lmdb`, without their histograms and timelines. */
const RECORDED = fileURLToPath(new URL("../../testdata/self-comparisons", import.meta.url));

it.each(readdirSync(RECORDED))("finds no winner between an engine and itself: %s", (name) => {
  const report = readReport(join(RECORDED, name));
  const forms = [renderText(report, 250), renderMarkdown([report]), renderHtml(report)];
  for (const text of forms) {
    expect(text).toContain("no clear difference");
    const intervals = [
      ...text.replace(/\s+/g, " ").matchAll(/(~|no clear difference, )?\d\.\d\d-\d+\.\d\d/g),
    ];
    expect(intervals).not.toEqual([]);
    expect(intervals.filter(([, unclear]) => unclear === undefined)).toEqual([]);
    expect(text).not.toMatch(/Best in|faster in|slower in|is ahead|class="(best|bad)|\* \d/);
  }
});
