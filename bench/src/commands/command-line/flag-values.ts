import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { BackendError, ENGINE_NAMES, parseSize, shownBackend } from "@kvorum/backends";
import { BenchError } from "../../bench-error.ts";
import { findEtcds, kvorumTarget, type Target } from "../../compare/servers/target.ts";
import { DISTRIBUTIONS, type Distribution } from "../../load/distributions.ts";
import { checkLoadOptions, DEFAULT_LOAD, type LoadOptions } from "../../load/load-options.ts";
import { namedTargets } from "./engine-list.ts";
import type { Flags } from "./flags.ts";
import { warn } from "./warn.ts";

/**
 * The servers that the flags name, the reference first: etcd, or else the first engine.
 * @throws BenchError "USAGE"
 */
export async function targetsOf(flags: Flags): Promise<Target[]> {
  const etcds = flags["no-etcd"] ? [] : await findEtcds(flags.etcd);
  const engines = flags["no-kvorum"] ? [] : await enginesOf(flags);
  const targets = [...etcds, ...numbered(engines)];
  if (targets.length > 0) return targets.map((target, i) => ({ ...target, isReference: i === 0 }));
  throw new BenchError("USAGE", "there is no server to measure: --etcd PATH names one");
}

/** Those that are named, whatever they keep; else those that store on disk. */
async function enginesOf(flags: Flags): Promise<Target[]> {
  const lists = listedFlags(flags).map((name) => `--${name}`);
  if (flags.engines !== undefined) return namedTargets(flags.engines, lists);
  const all = await Promise.all(ENGINE_NAMES.map(optionalTarget));
  return all.filter((target): target is Target => target?.isPersistent === true);
}

/** Runs are told apart by the target's name, and an engine may be compared with itself. */
export function numbered<T extends Pick<Target, "name">>(targets: readonly T[]): T[] {
  return targets.map((target, i) => {
    const earlier = targets.slice(0, i).filter(({ name }) => name === target.name).length;
    return earlier === 0 ? target : { ...target, name: `${target.name} #${earlier + 1}` };
  });
}

/** An engine that the user did not name; undefined, with a warning, if it can't be used here. */
export async function optionalTarget(engine: string): Promise<Target | undefined> {
  try {
    return await kvorumTarget(engine);
  } catch (error) {
    if (!(error instanceof BackendError)) throw error;
    warn(`${shownBackend(engine)} is left out: ${error.message.replace(/^--backend /, "")}`);
    return undefined;
  }
}

/** A load that knows no endpoints yet. */
export type OpenEnded = Omit<LoadOptions, "endpoints">;

/** @throws BenchError "USAGE" */
export function loadOptions(flags: Flags): OpenEnded {
  const load = { ...DEFAULT_LOAD, ...valueSizesOf(flags), ...distributionOf(flags) };
  for (const [flag, option] of LOAD_FLAGS) load[option] = numberOf(flags, flag) ?? load[option];
  const ratePerSecond = numberOf(flags, "rate");
  checkLoadOptions({ ...load, ratePerSecond, endpoints: ["to be started"] });
  return { ...load, ratePerSecond };
}

/** The flags of the load and the data that have a list of values. */
export function listedFlags(flags: Flags) {
  const others = ["value-size", "distribution", "rate"] as const;
  return [...LOAD_FLAGS.map(([name]) => name), ...others].filter((name) =>
    flags[name]?.includes(","),
  );
}

const LOAD_FLAGS = [
  ["connections", "connections"],
  ["streams", "streams"],
  ["warmup", "warmupSeconds"],
  ["seconds", "seconds"],
  ["keys", "keyCount"],
  ["key-size", "keyBytes"],
  ["entropy", "entropy"],
  ["seed", "seed"],
  ["processes", "processes"],
] as const;

/** "256", "4KB", or a range such as "100-10KB". */
function valueSizesOf(flags: Flags): Partial<Pick<OpenEnded, "valueBytes" | "valueRange">> {
  const text = flags["value-size"];
  if (text === undefined) return {};
  if (text.includes(",") || !Number.isNaN(numberIn("value-size", text))) {
    // In a sweep, it must override the range of the first point.
    return { valueBytes: parseNumber("value-size", text), valueRange: undefined };
  }
  const [first = "", last = "", more] = text.split("-");
  const [min, max] = [bytesIn(first), bytesIn(last)];
  if (more === undefined && min <= max && Number.isInteger(min)) {
    return { valueBytes: Math.round((min + max) / 2), valueRange: [min, max] };
  }
  const remedy = `${SIZE_REMEDY}, or a range that begins with its smaller end, 100-10KB`;
  throw new BenchError("USAGE", `--value-size ${JSON.stringify(text)}: ${remedy}`);
}

function distributionOf({ distribution: text }: Flags): { distribution?: Distribution } {
  if (text === undefined) return {};
  const distribution = DISTRIBUTIONS.find((name) => name === text);
  if (distribution !== undefined) return { distribution };
  const remedy = `must be one of ${DISTRIBUTIONS.join(", ")}`;
  throw new BenchError("USAGE", `--distribution ${JSON.stringify(text)}: ${remedy}`);
}

/** @throws BenchError "USAGE" */
export function numberOf(flags: Flags, name: keyof Flags): number | undefined {
  return flags[name] === undefined ? undefined : parseNumber(name, String(flags[name]));
}

/** @throws BenchError "USAGE" */
export function parseNumber(name: keyof Flags, text: string): number {
  const value = numberIn(name, text);
  if (!Number.isNaN(value)) return value;
  const ofSize = SIZE_FLAGS.includes(name) ? `; ${SIZE_REMEDY}` : "";
  const hint = text.includes(",") ? "; only compare sweeps over a list" : ofSize;
  throw new BenchError("USAGE", `--${name} ${JSON.stringify(text)} is no number${hint}`);
}

/** The number in one value of a flag; NaN if there is none. A size may have a unit. */
export function numberIn(name: keyof Flags, text: string): number {
  if (SIZE_FLAGS.includes(name)) return bytesIn(text);
  return text.trim() === "" ? Number.NaN : Number(text);
}

const SIZE_FLAGS: readonly (keyof Flags)[] = ["key-size", "value-size"];
const SIZE_REMEDY = "give a size such as 256, 4KB or 1MiB";

/** "256", or a size as an engine's settings take it, such as "4KB"; NaN for anything else. */
function bytesIn(text: string): number {
  return text.trim() === "" ? Number.NaN : (parseSize(text.trim()) ?? Number(text));
}

/** "20GB". The unit is required, since a bare 20 is surely a slip. @throws BenchError "USAGE" */
export function bytesOf(flags: Flags, name: keyof Flags): number {
  const text = String(flags[name]);
  const bytes = parseSize(text) ?? 0;
  if (bytes > 0) return bytes;
  throw new BenchError(
    "USAGE",
    `--${name} ${JSON.stringify(text)}: a size is such as 500MB or 20GB`,
  );
}

export function scratchOf(flags: Flags): string {
  return flags["scratch-dir"] ?? tmpdir();
}

/** A whole number of rounds from 1. @throws BenchError "USAGE" */
export function roundsOf(flags: Flags): number {
  const rounds = numberOf(flags, "rounds")!;
  if (Number.isInteger(rounds) && rounds >= 1) return rounds;
  throw new BenchError("USAGE", `--rounds ${rounds}: must be a whole number from 1`);
}

/** Source: an election time-out, 1 s by default, should be several round trips. */
const ROUND_TRIP_MS_MAX = 200;

/** @param members the sizes of the clusters. @throws BenchError "USAGE" */
export function roundTripOf(flags: Flags, members: readonly number[]): number {
  const text = flags["round-trip"] ?? "0";
  const ms = parseNumber("round-trip", text.replace(/(?<=\d) ?ms$/i, ""));
  if (ms < 0 || ms > ROUND_TRIP_MS_MAX) {
    throw new BenchError("USAGE", `--round-trip ${text}: must be 0 to ${ROUND_TRIP_MS_MAX} ms`);
  }
  if (ms === 0 || members.some((count) => count > 1)) return ms;
  throw new BenchError("USAGE", `--round-trip ${text} is between members: add --members 3`);
}

/** The file that a flag names. @throws BenchError "USAGE" */
export function readFileOf(name: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    throw new BenchError("USAGE", `--${name} ${path} can't be read`, { cause });
  }
}
