import { BenchError } from "../../bench-error.ts";
import type { Setting } from "../../compare/settings.ts";
import type { CommandLine } from "../command-line/command-line.ts";
import {
  LOAD_FLAGS,
  loadOptions,
  type OpenEnded,
  parseNumber,
} from "../command-line/flag-values.ts";

/** One of the loads that a command line asks for. */
export interface SweepPoint {
  readonly load: OpenEnded;
  /** The flag that has a list, and this point's entry; undefined without a sweep. */
  readonly at?: { readonly axis: string; readonly value: number };
}

/** Large values get fewer keys by default, since every point fills new stores. */
const STORE_BYTES_MAX = 256e6;

/** A point for each entry of the one flag that has a list, else one point. @throws BenchError "USAGE" */
export function sweepOf({ flags, given }: CommandLine): SweepPoint[] {
  const names = [...LOAD_FLAGS.map(([name]) => name), "value-size" as const, "rate" as const];
  const [axis, other] = names.filter((name) => flags[name]?.includes(","));
  if (axis === undefined) return [{ load: loadOptions(flags) }];
  if (other !== undefined) {
    throw new BenchError("USAGE", `--${axis} and --${other} are both lists: a sweep takes one`);
  }
  const entries = flags[axis]!.split(",");
  const values = entries.map((entry) => parseNumber(axis, entry)).sort((a, b) => a - b);
  // "100,000" is meant as one number.
  if (new Set(values).size < values.length || entries.some((entry) => /^0\d/.test(entry))) {
    const remedy = "list each number once, and without thousands separators";
    throw new BenchError("USAGE", `--${axis} ${flags[axis]}: ${remedy}`);
  }
  const loads = values.map((value) => loadOptions({ ...flags, [axis]: String(value) }));
  const recordBytes = Math.max(...loads.map(({ keyBytes, valueBytes }) => keyBytes + valueBytes));
  const keysMax = given.keys === undefined ? STORE_BYTES_MAX / recordBytes : Infinity;
  return loads.map((load, i) => ({
    load: { ...load, keyCount: Math.min(load.keyCount, Math.floor(keysMax)) },
    at: { axis, value: values[i]! },
  }));
}

/** The setting with the load of a point, and with rows that are named after it. */
export function settingAt(setting: Setting, { load, at }: SweepPoint): Setting {
  if (at === undefined) return setting;
  // How the servers are reached is not the point's to say.
  const { tls: _, ...own } = load;
  const rows = setting.rows.map((row) => ({
    ...row,
    name: `${row.name} ${at.axis}=${at.value}`,
    title: `${row.title}; --${at.axis} ${at.value}`,
    point: { ...at, curve: row.name },
    load: own,
  }));
  return { ...setting, rows };
}
