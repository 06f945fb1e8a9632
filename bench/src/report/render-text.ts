import { adviceScreen } from "../advise/advice-screen.js";
import type { Comparison } from "../compare/run-record.js";
import { enginesHeading, enginesLines } from "../engines/engines-report.js";
import { busyMachineNote, moduleNote, ratioNote } from "./conditions.js";
import { engineSummary } from "./engine-summary.js";
import { figureScreen } from "./figure-screen.js";
import { renderGrowth } from "./growth-table.js";
import { isTableOfFigures } from "./large-lines.js";
import { renderLarge } from "./large-table.js";
import { renderFaults, renderTable } from "./table.js";
import { wrap } from "./wrap.js";

/**
 * A report for a terminal: its table, what follows from it, then everything that went wrong.
 * @param width characters of a line, where that is known
 */
export function renderText(comparison: Comparison, width: number | undefined): string {
  const { kind = "compare" } = comparison;
  const hasRatios = kind !== "growth" && kind !== "advise" && kind !== "engines";
  return [
    tableOf(comparison, width),
    wrap(hasRatios ? ratioNote(comparison) : "", { width }),
    ...(kind === "compare" ? engineSummary(comparison, width) : []),
    wrap(moduleNote(comparison), { width }),
    wrap(busyMachineNote(comparison), { width }),
    ...renderFaults(comparison),
  ]
    .filter((text) => text !== "")
    .join("\n");
}

function tableOf(comparison: Comparison, width: number | undefined): string {
  if (comparison.kind === "advise") return adviceScreen(comparison, width);
  if (comparison.kind === "engines") {
    const table = figureScreen(comparison, enginesLines(comparison), { width });
    return `${wrap(enginesHeading(comparison), { width })}\n\n${table}`;
  }
  if (comparison.kind === "growth") return renderGrowth(comparison);
  return isTableOfFigures(comparison) ? renderLarge(comparison) : renderTable(comparison, width);
}
