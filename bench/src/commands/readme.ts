import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { BenchError } from "../bench-error.ts";
import { renderChart } from "../report/chart.ts";
import { joinReports } from "../report/join-reports.ts";
import { readReports } from "../report/read-report.ts";
import { renderMarkdown } from "../report/render.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import { readFileOf } from "./command-line/flag-values.ts";

const PAGE = fileURLToPath(new URL("../../../docs/figures.md", import.meta.url));
const BEGIN = "<!-- bench:begin -->";
const END = "<!-- bench:end -->";

/** Writes the tables of reports between the marks of a page. @throws BenchError "USAGE" */
export async function readme({ flags }: CommandLine): Promise<number> {
  const file = flags.file ?? PAGE;
  const reports = readReports(flags.from!);
  const text = readFileOf("file", file).toString();
  const [begin, end] = [text.indexOf(BEGIN), text.indexOf(END)];
  if (begin < 0 || end < begin) {
    throw new BenchError("USAGE", `${file} has no marks ${BEGIN} and ${END}`);
  }
  if (flags.chart !== undefined) {
    writeFileSync(flags.chart, renderChart(joinReports(reports)));
    console.log(`Written: ${flags.chart}`);
  }
  const table = renderMarkdown(reports);
  writeFileSync(file, `${text.slice(0, begin)}${BEGIN}\n${table}\n${text.slice(end)}`);
  console.log(`Written: ${file}`);
  return 0;
}
