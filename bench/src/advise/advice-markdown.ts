import type { Comparison } from "../compare/run-record.js";
import { provenance, ratioNote } from "../report/conditions.js";
import { markdownTable } from "../report/markdown-table.js";
import { adviceOf } from "./advice.js";
import { adviceHeading, adviceText } from "./advice-text.js";

/** A report of `advise` as the paragraphs of a Markdown page. */
export function adviceMarkdown(report: Comparison): string[] {
  return adviceOf(report).flatMap((advice) => {
    const lines = advice.lines.map((line) => ({ ...line, label: `${line.label}: ${line.detail}` }));
    const said = adviceText(advice).map(([lead, text]) =>
      lead === "Flag:" ? `- ${lead} \`${text}\`` : `- ${lead} ${text}`,
    );
    return [
      `**${adviceHeading(advice)}** ${ratioNote(advice.comparison)} ${provenance(report)}`,
      markdownTable(report, "figure", lines),
      said.join("\n"),
    ];
  });
}
