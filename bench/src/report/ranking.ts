import type { Comparison } from "../compare/run-record.ts";
import { pairedRatio, type Ratio, type Samples, verdictOf } from "../statistics/paired-ratio.ts";
import { hasFaults, roundsRun } from "./conditions.ts";
import type { Figure } from "./figure-cells.ts";
import {
  escapeHtml,
  formatBrief,
  formatList,
  formatRatio,
  shortName,
  UNCLEAR_LEGEND,
} from "./format.ts";
import { columnHead, table, tableRow } from "./html/figure-table.ts";
import { seriesOf, track } from "./html/series.ts";
import { meritsOf, runsOf, samplesOf } from "./summary.ts";
import { tableLines, wrap } from "./terminal.ts";

/** What a kind of report ranks its servers by, and what that speed costs. */
export interface Criteria {
  /** What `speed` measures, to follow "Ranking by": "rate". */
  readonly name: string;
  readonly speed: readonly Figure[];
  /** By the head of their column. They don't count for the order. */
  readonly costs: Readonly<Record<string, readonly Figure[]>>;
}

interface Standing {
  readonly target: string;
  /** Servers share a place unless one is clearly ahead. One round can't tell, and only sorts. */
  readonly place: number;
  readonly speed: Ratio;
  /** Under `heads`. */
  readonly cells: readonly string[];
}

interface Ranking {
  readonly caption: string;
  readonly heads: readonly string[];
  /** The best is first. */
  readonly standings: readonly Standing[];
}

const BAR_COLUMNS = 20;
/** Workloads that are named; beyond that they are only counted. */
const NAMES_MAX = 4;

/** The ranking with a bar for each server, for a terminal. */
export function rankingOnScreen({ caption, heads, standings }: Ranking, width?: number): string {
  const most = Math.max(...standings.map(({ speed }) => speed.value));
  const rows = standings.map(({ target, place, speed, cells }) => [
    `${place}. ${shortName(target)}`,
    "#".repeat(Math.round((BAR_COLUMNS * speed.value) / most)).padEnd(BAR_COLUMNS),
    ...cells,
  ]);
  return [wrap(caption, { width }), ...tableLines([["", "", ...heads], ...rows], width), ""].join(
    "\n",
  );
}

/** The same for the page, with the intervals as whiskers. */
export function rankingAsHtml(report: Comparison, { caption, heads, standings }: Ranking): string {
  // A wider interval is cut off, so that it doesn't shrink the bars.
  const most = 1.3 * Math.max(...standings.map(({ speed }) => speed.value));
  const rows = standings.map(({ target, place, speed: { value, interval }, cells }) => {
    const { low = value, high = value } = interval ?? {};
    const bar = track({ value, low, high: Math.min(high, most) }, most);
    const texts = cells.map((cell) => `<td>${cell}</td>`);
    const name = `${place}. ${columnHead({ name: target })}`;
    return tableRow(name, [`<td class="chart ${seriesOf(report, target)}">${bar}</td>`, ...texts]);
  });
  return `${table("ranking", ["", ...heads], rows)}<p class="dim">${escapeHtml(caption)}</p>`;
}

/** Undefined without two servers that have no errors and a figure in common. */
export function rankingOf(report: Comparison, by: Criteria): Ranking | undefined {
  const all = report.targets.toSorted((a, b) => Number(b.isReference) - Number(a.isReference));
  const faulty = all.map(({ name }) => name).filter((name) => hasFaults(report, name));
  const names = all.map(({ name }) => name).filter((name) => !faulty.includes(name));
  // A figure that one server lacks would count for the others alone.
  const common = (figures: readonly Figure[]): Figure[] =>
    figures.filter((one) =>
      names.every((name) => samplesOf(runsOf(report, one.workload, name), one).size > 0),
    );
  const figures = common(by.speed);
  const speeds = names.map((name) => meritsOf(report, name, figures));
  const ratios = speeds.map((own) => pairedRatio(own, speeds[0]!));
  if (names.length < 2 || ratios.includes(undefined)) return undefined;
  const isAhead = (other: Samples, own: Samples): boolean => {
    const lead = pairedRatio(other, own);
    const verdict = verdictOf(lead, { isLessBetter: false });
    return verdict === "better" || (verdict === "untested" && (lead?.value ?? 0) > 1);
  };
  const costs = Object.entries(by.costs).filter(([, some]) => common(some).length > 0);
  const hasIntervals = roundsRun(report) > 1;
  const costOf = (target: string, some: readonly Figure[]): string => {
    const [own, base] = [target, names[0]!].map((name) => meritsOf(report, name, common(some)));
    // The merit of a cost is its inverse.
    return formatRatio(pairedRatio(base!, own!)?.value);
  };
  const standings = names
    .map((target, i): Standing => {
      const speed = i === 0 ? { value: 1, interval: undefined } : ratios[i]!;
      const interval = hasIntervals ? [speed.interval ? formatBrief(speed) : ""] : [];
      const cells = [
        formatRatio(speed.value),
        ...interval,
        ...costs.map(([, some]) => costOf(target, some)),
      ];
      const place = 1 + speeds.filter((other) => isAhead(other, speeds[i]!)).length;
      return { target, place, speed, cells };
    })
    .sort((a, b) => a.place - b.place || b.speed.value - a.speed.value);
  const labels = figures.map(({ label }) => label);
  const over = labels.length > NAMES_MAX ? `${labels.length} workloads` : formatList(labels);
  const caption = [
    `Ranking by ${by.name} in ${over}${labels.length > 1 ? " (geometric mean)" : ""}.`,
    `All figures are multiples of ${shortName(names[0]!)}'s.`,
    costs.length > 0 && `For ${formatList(costs.map(([head]) => head))}, less is better.`,
    hasIntervals
      ? `Servers share a place unless one is clearly faster; ${UNCLEAR_LEGEND}.`
      : "After one round the order may be noise.",
    faulty.length > 0 && `Left out for errors: ${formatList(faulty.map(shortName))}.`,
  ];
  const heads = ["speed", ...(hasIntervals ? ["interval"] : []), ...costs.map(([head]) => head)];
  return { caption: caption.filter(Boolean).join(" "), heads, standings };
}
