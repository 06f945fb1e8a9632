import { type Advice, adviceOf } from "../../advise/advice.ts";
import { adviceHeading, adviceText } from "../../advise/advice-text.ts";
import { replayNotes } from "../../replay/replay-notes.ts";
import { provenance, ratioNote } from "../conditions.ts";
import { figureScreen, withDetails } from "../figure-screen.ts";
import { figureTable } from "../html/figure-table.ts";
import type { Part } from "../html/parts.ts";
import { workloadSections } from "../html/workload-section.ts";
import type { Kind } from "../kind.ts";
import { markdownTable } from "../markdown.ts";
import { paragraphsAsHtml, paragraphsAsMarkdown, paragraphsOnScreen } from "../paragraphs.ts";
import { wrap } from "../terminal.ts";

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
      paragraphsAsMarkdown([...adviceText(advice), ...replayNotes(advice.comparison)]),
    ]),
  html: (report) => [...adviceOf(report).map(partOf), ...workloadSections(report)],
};

function screenOf(advice: Advice, width: number | undefined): string {
  const { comparison, lines, scores } = advice;
  const notes = paragraphsOnScreen(replayNotes(comparison), width);
  return [
    wrap(adviceHeading(advice), { width }),
    "",
    ...paragraphsOnScreen(adviceText(advice), width),
    ...(lines.length === 0 ? [] : ["", figureScreen(comparison, lines, { width, scores })]),
    ...(notes.length === 0 ? [] : ["", ...notes]),
  ].join("\n");
}

function partOf(advice: Advice): Part {
  return {
    heading: advice.members === 1 ? "Advice" : `Advice for ${advice.members} members`,
    content:
      paragraphsAsHtml(adviceText(advice)) +
      figureTable(advice.comparison, withDetails(advice.lines)) +
      paragraphsAsHtml(replayNotes(advice.comparison)),
  };
}
