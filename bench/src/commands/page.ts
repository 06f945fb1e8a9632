import { writeFileSync } from "node:fs";
import { BenchError } from "../bench-error.js";
import { joinReports } from "../report/join-reports.js";
import { readReport } from "../report/read-report.js";
import { renderHtml, renderText } from "../report/render.js";
import type { CommandLine } from "./command-line.js";
import { writableFile } from "./output-paths.js";

/** Prints and draws a report again, or several of one measurement as one; returns the exit code. @throws BenchError "USAGE" */
export async function page({ flags }: CommandLine): Promise<number> {
  const from = flags.from!;
  const html = writableFile("html", flags.html ?? from[0]!.replace(/(\.json)?$/, ".html"));
  const [report, other] = joinReports(from.map(readReport));
  if (report === undefined || other !== undefined) {
    throw new BenchError("USAGE", `page takes reports of one measurement: ${from.join(", ")}`);
  }
  console.log(renderText(report, process.stdout.columns));
  writeFileSync(html, renderHtml(report));
  console.log(`Written: ${html}`);
  return 0;
}
