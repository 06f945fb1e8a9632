import {
  type Comparison,
  type CurvePosition,
  isFill,
  type ReportedTarget,
  type ReportedWorkload,
} from "../compare/run-record.ts";
import { pairedRatio, type Ratio, type Verdict, verdictOf } from "../statistics/paired-ratio.ts";
import type { Figure } from "./figure-cells.ts";
import { formatRatio, shortName, TOO_FEW_ROUNDS, UNCLEAR_LEGEND } from "./format.ts";
import type { Quantity } from "./quantities.ts";
import { medianOf, runsOf, samplesOf } from "./summary.ts";
import { tableLines, wrap } from "./terminal.ts";

/** One figure of one engine over both lists of a sweep. */
export interface HeatMap {
  readonly caption: string;
  /** What the rows stand for, and what the columns. */
  readonly axes: string;
  readonly columns: readonly string[];
  readonly rows: readonly { readonly head: string; readonly cells: readonly HeatCell[] }[];
}

export interface HeatCell {
  /** The median, and its ratio: "1.52x", or with one of `HEAT_LEGENDS`' marks, "~1.02x". */
  readonly text: string;
  readonly ratioText: string;
  /** The logarithm of the ratio to base 2, above 0 where this server is the better one. */
  readonly gain: number;
}

const MARKS: Partial<Record<Verdict, string>> = { unclear: "~", undecided: "?" };
/** Each begins with the mark that it explains. */
export const HEAT_LEGENDS = [UNCLEAR_LEGEND, `? ${TOO_FEW_ROUNDS}`];

/** These quantities of every workload but the fill, labelled alike at all points of a sweep. */
export function sweptFigures(report: Comparison, quantities: Record<string, Quantity>): Figure[] {
  return report.workloads
    .filter(({ name }) => !isFill(name))
    .flatMap((row) =>
      Object.entries(quantities).map(([label, quantity]) => ({
        ...quantity,
        workload: row.name,
        label: `${sweptName(row)}: ${label}`,
      })),
    );
}

/**
 * A map for each label of `figures` and each engine that was measured over two lists, whether of
 * flags or of its settings. Ratios are to the reference under the same load. A server that ran alone
 * is compared with its first cell.
 */
export function heatMaps(report: Comparison, figures: readonly Figure[]): HeatMap[] {
  const reference = report.targets.find(({ isReference }) => isReference)?.name ?? "";
  const isAlone = report.targets.length === 1;
  const points = figures.flatMap((figure) => {
    const row = report.workloads.find(({ name }) => name === figure.workload);
    return report.targets.flatMap((target) => {
      const flags = positionsOf(row?.point).map((one) => ({ ...one, axis: `--${one.axis}` }));
      const [y, x] = [...positionsOf(target.point), ...flags];
      if (!y || !x || (target.name === reference && !target.point && !isAlone)) return [];
      const name = `${shortName(sweptName(target))}, ${figure.label}`;
      return [{ figure, name, y, x, runs: runsOf(report, figure.workload, target.name) }];
    });
  });
  const maps = Map.groupBy(points, ({ name }) => name)
    .values()
    .toArray();
  return maps
    .filter((all) => all.some(({ runs, figure }) => samplesOf(runs, figure).size > 0))
    .map((all) => {
      const first = all[0]!;
      const columns = [...new Set(all.map(({ x }) => String(x.value)))];
      const rows = [...new Set(all.map(({ y }) => String(y.value)))].map((head) => ({
        head,
        cells: columns.map((column) => {
          const point = all.find(({ x, y }) => `${y.value}` === head && `${x.value}` === column);
          const { figure, runs } = point ?? { ...first, runs: [] };
          const base = isAlone ? first.runs : runsOf(report, figure.workload, reference);
          const ratio = pairedRatio(samplesOf(runs, figure), samplesOf(base, figure));
          return cellOf(figure, medianOf(runs, figure), ratio);
        }),
      }));
      const base = isAlone ? "the first cell" : shortName(reference);
      const axes = `${first.y.axis} \\ ${first.x.axis}`;
      return { caption: `${first.name}, as a multiple of ${base}`, axes, columns, rows };
    });
}

/** The maps for a terminal, each as a table of ratios. */
export function heatTables(maps: readonly HeatMap[], width: number | undefined): string[] {
  const tables = maps.map(({ caption, axes, columns, rows }) => {
    const body = rows.map(({ head, cells }) => [head, ...cells.map((cell) => cell.ratioText)]);
    const lines = tableLines([[axes, ...columns], ...body], width);
    const marks = HEAT_LEGENDS.filter(([mark]) => body.flat().some((text) => text[0] === mark));
    const legend = marks.length === 0 ? "" : ` (${marks.join("; ")})`;
    return [wrap(caption + legend, { width }), ...lines].join("\n");
  });
  return tables.length === 0 ? [] : [`\n${tables.join("\n\n")}\n`];
}

function cellOf({ format, isLessBetter = true }: Figure, median: number, ratio?: Ratio): HeatCell {
  const verdict = verdictOf(ratio, { isLessBetter });
  return {
    text: Number.isFinite(median) ? format(median) : "-",
    ratioText: (MARKS[verdict] ?? "") + formatRatio(ratio?.value),
    gain: verdict === "undecided" ? 0 : (isLessBetter ? -1 : 1) * Math.log2(ratio?.value ?? 1),
  };
}

/** The outer position comes first. */
function positionsOf(point: CurvePosition | undefined): CurvePosition[] {
  return point === undefined ? [] : [...positionsOf(point.outer), point];
}

/** The name of a row or a server without the values that were swept. */
function sweptName({ name, point }: ReportedWorkload | ReportedTarget): string {
  return positionsOf(point)[0]?.curve ?? name;
}
