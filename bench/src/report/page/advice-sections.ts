import { adviceOf } from "../../advise/advice.js";
import { adviceText } from "../../advise/advice-text.js";
import type { Comparison } from "../../compare/run-record.js";
import { escapeHtml } from "../format.js";
import { figureTable } from "./large-section.js";
import type { Part } from "./parts.js";

/** The advice and its table, for each size of cluster. */
export function adviceSections(comparison: Comparison): Part[] {
  return adviceOf(comparison).map((advice) => {
    const said = adviceText(advice).map(
      ([lead, text]) => `<p><strong>${lead}</strong> ${escapeHtml(text)}</p>`,
    );
    const lines = advice.lines.map((line) => ({ ...line, label: `${line.label}, ${line.detail}` }));
    return {
      heading: advice.members === 1 ? "Advice" : `Advice for ${advice.members} members`,
      content: said.join("") + figureTable(advice.comparison, lines),
    };
  });
}
