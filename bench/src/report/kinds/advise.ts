import { type Advice, adviceOf } from "../../advise/advice.js";
import { adviceHeading, adviceText } from "../../advise/advice-text.js";
import { provenance, ratioNote } from "../conditions.js";
import { figureScreen, withDetails } from "../figure-screen.js";
import { figureTable } from "../html/figure-table.js";
import type { Part } from "../html/parts.js";
import { workloadSections } from "../html/workload-section.js";
import type { Kind } from "../kind.js";
import { markdownTable } from "../markdown.js";
import { paragraphsAsHtml, paragraphsAsMarkdown, paragraphsOnScreen } from "../paragraphs.js";
import { wrap } from "../terminal.js";

/** The report of `advise`: for each size of cluster a table and the advice. */
export const ADVISE: Kind = {
  title: "Kvorum: which engine to take",
  screen: (report, width) => [
    adviceOf(report)
      .map((advice) => screenOf(advice, width))
      .join("\n\n"),
  ],
  markdown: (report) =>
    adviceOf(report).flatMap((advice) => [
      `**${adviceHeading(advice)}** ${ratioNote(advice.comparison)} ${provenance(report)}`,
      markdownTable(report, withDetails(advice.lines, ": ")),
      paragraphsAsMarkdown(adviceText(advice)),
    ]),
  html: (report) => [...adviceOf(report).map(partOf), ...workloadSections(report)],
};

function screenOf(advice: Advice, width: number | undefined): string {
  const { comparison, lines, scores } = advice;
  return [
    wrap(adviceHeading(advice), { width }),
    "",
    ...(lines.length === 0 ? [] : [figureScreen(comparison, lines, { width, scores }), ""]),
    ...paragraphsOnScreen(adviceText(advice), width),
  ].join("\n");
}

function partOf(advice: Advice): Part {
  return {
    heading: advice.members === 1 ? "Advice" : `Advice for ${advice.members} members`,
    content:
      paragraphsAsHtml(adviceText(advice)) +
      figureTable(advice.comparison, withDetails(advice.lines)),
  };
}
