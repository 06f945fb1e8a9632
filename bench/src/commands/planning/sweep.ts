import { BenchError } from "../../bench-error.ts";
import type { CurvePosition } from "../../compare/run-record.ts";
import type { Setting } from "../../compare/settings.ts";
import type { CommandLine } from "../command-line/command-line.ts";
import { checkLists } from "../command-line/engine-list.ts";
import { listedFlags, loadOptions, numberIn, type OpenEnded } from "../command-line/flag-values.ts";
import type { Flags } from "../command-line/flags.ts";

/** One of the loads that a command line asks for. */
export interface SweepPoint {
  readonly load: OpenEnded;
  /** Each flag that has a list, with this point's entry; empty without a sweep. */
  readonly at: readonly Pick<CurvePosition, "axis" | "value">[];
}

/** Large values get fewer keys by default, since every point fills new stores. */
const STORE_BYTES_MAX = 256e6;

/** A point for each combination of the entries of the flags' lists. @throws BenchError "USAGE" */
export function sweepOf({ flags, given }: CommandLine): SweepPoint[] {
  const axes = listedFlags(flags);
  checkLists(axes.map((axis) => `--${axis}`));
  const places = axes.reduce<SweepPoint["at"][]>(
    (all, axis) =>
      all.flatMap((at) => entriesOf(axis, flags[axis]!).map((value) => [...at, { axis, value }])),
    [[]],
  );
  const loads = places.map((at) =>
    loadOptions({
      ...flags,
      ...Object.fromEntries(at.map(({ axis, value }) => [axis, `${value}`])),
    }),
  );
  const recordBytes = Math.max(...loads.map(({ keyBytes, valueBytes }) => keyBytes + valueBytes));
  const isLimited = axes.length > 0 && given.keys === undefined;
  const keysMax = isLimited ? Math.floor(STORE_BYTES_MAX / recordBytes) : Infinity;
  return loads.map((load, i) => ({
    load: { ...load, keyCount: Math.min(load.keyCount, keysMax) },
    at: places[i]!,
  }));
}

/** Numbers are sorted. A list with names or ranges keeps its order. */
function entriesOf(axis: keyof Flags, list: string): (number | string)[] {
  const texts = list.split(",");
  const numbers = texts.map((text) => numberIn(axis, text));
  const entries = numbers.some(Number.isNaN) ? texts : numbers.sort((a, b) => a - b);
  // "100,000" is meant as one number.
  if (new Set<unknown>(entries).size === texts.length && !texts.some((text) => /^0\d/.test(text))) {
    return entries;
  }
  const remedy = "list each value once, and numbers without thousands separators";
  throw new BenchError("USAGE", `--${axis} ${list}: ${remedy}`);
}

/** The setting with the load of a point, and with rows that are named after it. */
export function settingAt(setting: Setting, { load, at }: SweepPoint): Setting {
  // How the servers are reached is not the point's to say.
  const { tls: _, ...own } = load;
  const rows = at.reduce(
    (named, { axis, value }) =>
      named.map((row) => ({
        ...row,
        name: `${row.name} ${axis}=${value}`,
        title: `${row.title}; --${axis} ${value}`,
        point: { axis, value, curve: row.name, ...(row.point && { outer: row.point }) },
        load: own,
      })),
    setting.rows,
  );
  return { ...setting, rows };
}
