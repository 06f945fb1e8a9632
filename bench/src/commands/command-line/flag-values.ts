import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { BackendError, ENGINE_NAMES, isEngineName, shownBackend } from "@kvorum/backends";
import { BenchError } from "../../bench-error.ts";
import type { SettingPosition } from "../../compare/run-record.ts";
import { findEtcds, kvorumTarget, type Target } from "../../compare/servers/target.ts";
import { DISTRIBUTIONS, type Distribution } from "../../load/distributions.ts";
import { checkLoadOptions, DEFAULT_LOAD, type LoadOptions } from "../../load/load-options.ts";
import type { Flags } from "./flags.ts";
import { warn } from "./warn.ts";

/**
 * The servers that the flags name, the reference first: etcd, or else the first engine.
 * @throws BenchError "USAGE"
 */
export async function targetsOf(flags: Flags): Promise<Target[]> {
  const engines = flags["no-kvorum"] ? [] : (flags.engines?.split(",") ?? ENGINE_NAMES);
  const etcds = flags["no-etcd"] ? [] : await findEtcds(flags.etcd);
  const isNamed = flags.engines !== undefined;
  const loaded = await (isNamed ? namedTargets(engines) : Promise.all(engines.map(optionalTarget)));
  const all = loaded.filter((target) => target !== undefined);
  // An engine that was named is measured, whatever it keeps.
  const isWanted = (target: Target): boolean => isNamed || target.isPersistent;
  const targets = [...etcds, ...numbered(all.filter(isWanted))];
  if (targets.length > 0) return targets.map((target, i) => ({ ...target, isReference: i === 0 }));
  throw new BenchError("USAGE", "there is no server to measure: --etcd PATH names one");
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

/**
 * The entries of `--engines`. One that is no engine is another value of the setting before it, as in
 * "leveldb?block=4KiB,64KiB", and each value gets a target.
 */
async function namedTargets(entries: readonly string[]): Promise<Target[]> {
  const targets: Target[] = [];
  let contender = "";
  for (const [i, entry] of entries.entries()) {
    try {
      targets.push(await kvorumTarget(entry));
      contender = entry;
    } catch (cause) {
      if (!(cause instanceof BackendError)) throw cause;
      const isEngine = isEngineName(entry.split(/[?\s]/)[0]!) || /^\.{0,2}\//.test(entry);
      const point = isEngine ? undefined : sweptSetting(targets.at(-1), entry);
      if (point === undefined) {
        const followsSettings = entries
          .slice(0, i)
          .some((earlier) => shownBackend(earlier) !== earlier || /\s--/.test(earlier));
        if (isEngine || !followsSettings) throw unusable(cause);
        // It may be the rest of a password, so it is not quoted.
        const remedy = "If it belongs to the setting before it, write that comma as %2C";
        throw new BenchError("USAGE", `--engines: entry ${i + 1} is no storage engine. ${remedy}`);
      }
      targets.push({ ...targets.pop()!, point });
      const next = await kvorumTarget(contender.replace(/[^=\s]*$/, entry)).catch((error) => {
        throw error instanceof BackendError ? unusable(error) : error;
      });
      targets.push({ ...next, point: { ...point, value: entry } });
    }
  }
  return targets;
}

/**
 * The last setting of a target, if `value` can be another value of it. A secret is hidden in the
 * name, and so is none. A server flag may itself take a list, so only numbers sweep it.
 */
function sweptSetting(target: Target | undefined, value: string): SettingPosition | undefined {
  const match = /^(.*[?& ]([\w-]+))=([\w.]+)$/.exec(target?.name ?? "");
  if (match === null || !/^[\w.]+$/.test(value)) return undefined;
  const [, curve = "", axis = "", own = ""] = match;
  const isNumeric = /^\d/.test(own) && /^\d/.test(value);
  return axis.startsWith("--") && !isNumeric ? undefined : { axis, value: own, curve };
}

function unusable(cause: BackendError): BenchError {
  return new BenchError("USAGE", cause.message.replace(/^--backend/, "--engines"), { cause });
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

export const LOAD_FLAGS = [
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

/** "256", or a range such as "100-10000". */
function valueSizesOf(flags: Flags): Partial<Pick<OpenEnded, "valueBytes" | "valueRange">> {
  const text = flags["value-size"];
  if (text === undefined) return {};
  if (text.includes(",") || !Number.isNaN(Number(text))) {
    return { valueBytes: parseNumber("value-size", text) };
  }
  const [, min = Number.NaN, max = Number.NaN] = /^(\d+)-(\d+)$/.exec(text)?.map(Number) ?? [];
  if (min <= max) return { valueBytes: Math.round((min + max) / 2), valueRange: [min, max] };
  const remedy = "give bytes, such as 256, or a range that begins with its smaller end, 100-10000";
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

export function parseNumber(name: keyof Flags, text: string): number {
  if (text.trim() !== "" && !Number.isNaN(Number(text))) return Number(text);
  const hint = text.includes(",") ? "; only compare sweeps over a list" : "";
  throw new BenchError("USAGE", `--${name} ${JSON.stringify(text)} is no number${hint}`);
}

const BYTE_UNITS: Record<string, number> = { MB: 1e6, GB: 1e9, MiB: 2 ** 20, GiB: 2 ** 30 };

/** "20GB". @throws BenchError "USAGE" */
export function bytesOf(flags: Flags, name: keyof Flags): number {
  const text = String(flags[name]);
  const [, number, unit] = /^(\d+(?:\.\d+)?) ?([MG]i?B)$/.exec(text) ?? [];
  const bytes = Number(number) * (BYTE_UNITS[unit ?? ""] ?? 0);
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
