import { escapeHtml } from "../format.ts";
import { HEAT_LEGENDS, type HeatCell, type HeatMap } from "../heat-maps.ts";
import { table, tableRow } from "./figure-table.ts";
import type { Part } from "./parts.ts";
import { figure } from "./series.ts";

/** The colour is strongest at this many doublings. All maps share the scale, so they compare. */
const GAIN_MAX = 2;
/** Text stays readable on a colour of this opacity. */
const PERCENT_MAX = 70;
const [HEAD_PX, COLUMN_PX] = [170, 85];

const NOTE =
  "Blue is better than the reference and orange is worse; the colour is strongest at a factor " +
  `of ${2 ** GAIN_MAX}. Under each ratio is the median itself; ${HEAT_LEGENDS.join("; ")}.`;

/** A part with the maps of a sweep in two dimensions; none without one. */
export function heatMapParts(maps: readonly HeatMap[]): Part[] {
  const figures = maps.map(({ caption, axes, columns, rows }) => {
    const body = rows.map(({ head, cells }) => tableRow(escapeHtml(head), cells.map(cellHtml)));
    return figure(caption, table(escapeHtml(axes), columns.map(escapeHtml), body));
  });
  const widthPx = HEAD_PX + COLUMN_PX * Math.max(...maps.map(({ columns }) => columns.length));
  const grid = `grid-template-columns: repeat(auto-fill, minmax(min(100%, ${widthPx}px), 1fr))`;
  const content = `<p class="dim">${NOTE}</p><div class="plots" style="${grid}">${figures.join("")}</div>`;
  return maps.length === 0 ? [] : [{ heading: "Heat maps", content }];
}

function cellHtml({ text, ratioText, gain }: HeatCell): string {
  const percent = Math.round(PERCENT_MAX * Math.min(1, Math.abs(gain) / GAIN_MAX));
  const color = `color-mix(in srgb, var(${gain > 0 ? "--a" : "--b"}) ${percent}%, transparent)`;
  const median = `<small style="color: inherit">${escapeHtml(text)}</small>`;
  return `<td style="background: ${color}">${ratioText}${median}</td>`;
}
