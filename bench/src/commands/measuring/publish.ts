import { writeFileSync } from "node:fs";
import type { Comparison } from "../../compare/run-record.ts";
import { renderCsv } from "../../report/csv.ts";
import { renderFullMarkdown, renderHtml, renderText } from "../../report/render.ts";
import type { Flags } from "../command-line/flags.ts";

const FORMATS = {
  json: (report: Comparison) => JSON.stringify(report),
  html: renderHtml,
  csv: renderCsv,
  markdown: renderFullMarkdown,
};

/** Prints a report, and writes it in each format for which the flags name a file. */
export function publish(report: Comparison, flags: Flags): void {
  console.log(renderText(report, process.stdout.columns));
  const written = Object.entries(FORMATS).flatMap(([flag, render]) => {
    const path = flags[flag as keyof typeof FORMATS];
    if (path !== undefined) writeFileSync(path, render(report));
    return path ?? [];
  });
  console.log(`Written: ${written.join(", ")}`);
}
