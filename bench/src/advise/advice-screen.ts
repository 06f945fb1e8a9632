import type { Comparison } from "../compare/run-record.js";
import { figureScreen, WIDTH_DEFAULT } from "../report/figure-screen.js";
import { wrap } from "../report/wrap.js";
import { type Advice, adviceOf } from "./advice.js";
import { adviceHeading, adviceText } from "./advice-text.js";

/** A report of `advise` for a terminal: one screen for each size of cluster. */
export function adviceScreen(report: Comparison, width = WIDTH_DEFAULT): string {
  return adviceOf(report)
    .map((advice) => screenOf(advice, width))
    .join("\n\n");
}

function screenOf(advice: Advice, width: number): string {
  const { comparison, lines, scores } = advice;
  return [
    wrap(adviceHeading(advice), { width }),
    "",
    ...(lines.length === 0 ? [] : [figureScreen(comparison, lines, { width, scores }), ""]),
    ...adviceText(advice).map(([lead, text]) =>
      // A flag must stay on one line to be pasted.
      lead === "Flag:" ? lead.padEnd(8) + text : wrap(text, { lead: lead.padEnd(8), width }),
    ),
  ].join("\n");
}
