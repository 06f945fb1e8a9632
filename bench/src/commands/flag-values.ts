import { readFileSync } from "node:fs";
import { BackendError, ENGINE_NAMES, isEngineName, shownBackend } from "@kvorum/backends";
import { decodePem } from "@kvorum/base";
import { BenchError } from "../bench-error.js";
import { findEtcds, kvorumTarget, type Target } from "../compare/target.js";
import { DEFAULT_LOAD, type LoadOptions } from "../load/load-options.js";
import type { TlsOptions } from "../wire/transport.js";
import type { Flags } from "./flags.js";
import { warn } from "./warn.js";

/**
 * The servers that the flags name, the reference first: etcd, or else the first engine.
 * @throws BenchError "USAGE"
 */
export async function targetsOf(flags: Flags, keeps?: "persistent"): Promise<Target[]> {
  const engines = flags["no-kvorum"] ? [] : (flags.engines?.split(",") ?? ENGINE_NAMES);
  const etcds = flags["no-etcd"] ? [] : await findEtcds(flags.etcd);
  const isNamed = flags.engines !== undefined;
  const loaded = await Promise.all(engines.map(isNamed ? namedTarget : optionalTarget));
  const all = loaded.filter((target) => target !== undefined);
  // An engine that was named is measured, whatever it keeps.
  const isWanted = (target: Target): boolean =>
    keeps === undefined || isNamed || target.isPersistent;
  const targets = [...etcds, ...numbered(all.filter(isWanted))];
  if (targets.length > 0) return targets.map((target, i) => ({ ...target, isReference: i === 0 }));
  throw new BenchError("USAGE", "there is no server to measure: --etcd PATH names one");
}

/** Runs are told apart by the target's name, and an engine may be compared with itself. */
export function numbered(targets: readonly Target[]): Target[] {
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

async function namedTarget(engine: string, i: number, all: readonly string[]): Promise<Target> {
  try {
    return await kvorumTarget(engine);
  } catch (cause) {
    if (!(cause instanceof BackendError)) throw cause;
    const followsSettings = all.slice(0, i).some((earlier) => shownBackend(earlier) !== earlier);
    if (followsSettings && !isEngineName(engine.split("?")[0]!) && !/^\.{0,2}\//.test(engine)) {
      // It may be the rest of a password, so it is not quoted.
      const remedy = "If it belongs to the setting before it, write that comma as %2C";
      throw new BenchError("USAGE", `--engines: entry ${i + 1} is no storage engine. ${remedy}`);
    }
    throw new BenchError("USAGE", cause.message.replace(/^--backend/, "--engines"), { cause });
  }
}

/** So short that all of a quick comparison ends within a few minutes. */
const QUICK_LOAD = { ...DEFAULT_LOAD, warmupSeconds: 0.3, seconds: 0.7, keyCount: 10_000 };

export type Defaults = Pick<LoadOptions, "seconds" | "warmupSeconds" | "keyCount">;

/** A load that knows no endpoints yet. */
export type OpenEnded = Omit<LoadOptions, "endpoints">;

/** @param defaults where they differ from those of a comparison */
export function loadOptions(flags: Flags, defaults: Partial<Defaults> = {}): OpenEnded {
  const base = { ...(flags.quick ? QUICK_LOAD : DEFAULT_LOAD), ...defaults };
  return {
    tls: undefined,
    connections: numberOf("connections", flags.connections, base.connections),
    streams: numberOf("streams", flags.streams, base.streams),
    ratePerSecond: flags.rate === undefined ? undefined : numberOf("rate", flags.rate, 0),
    warmupSeconds: numberOf("warmup", flags.warmup, base.warmupSeconds),
    seconds: numberOf("seconds", flags.seconds, base.seconds),
    keyCount: numberOf("keys", flags.keys, base.keyCount),
    keyBytes: numberOf("key-size", flags["key-size"], base.keyBytes),
    valueBytes: numberOf("value-size", flags["value-size"], base.valueBytes),
    entropy: numberOf("entropy", flags.entropy, base.entropy),
    isSequential: flags.sequential ?? base.isSequential,
    seed: numberOf("seed", flags.seed, base.seed),
    processes: numberOf("processes", flags.processes, base.processes),
  };
}

/** @throws BenchError "USAGE" */
export function numberOf(name: string, text: string | undefined, fallback: number): number {
  if (text === undefined) return fallback;
  const value = Number(text);
  if (text.trim() === "" || Number.isNaN(value)) {
    throw new BenchError("USAGE", `--${name} ${JSON.stringify(text)} is no number`);
  }
  return value;
}

const BYTE_UNITS: Readonly<Record<string, number>> = {
  MB: 1e6,
  GB: 1e9,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
};

/** "20GB". @throws BenchError "USAGE" */
export function bytesOf(name: string, text: string | undefined, fallback: number): number {
  if (text === undefined) return fallback;
  const [, number, unit] = /^(\d+(?:\.\d+)?) ?([MG]i?B)$/.exec(text) ?? [];
  const bytes = Number(number) * (BYTE_UNITS[unit ?? ""] ?? 0);
  if (bytes > 0) return bytes;
  throw new BenchError(
    "USAGE",
    `--${name} ${JSON.stringify(text)}: a size is such as 500MB or 20GB`,
  );
}

/** Whole numbers from 1 that grow. @throws BenchError "USAGE" */
export function numbersOf(
  name: string,
  text: string | undefined,
  fallback: readonly number[],
): readonly number[] {
  if (text === undefined) return fallback;
  const values = text.split(",").map((part) => numberOf(name, part, 0));
  if (values.some((value, i) => !Number.isInteger(value) || value <= (values[i - 1] ?? 0))) {
    throw new BenchError("USAGE", `--${name} ${text}: whole numbers that grow, such as 10,100`);
  }
  return values;
}

/** A whole number of rounds from 1. @throws BenchError "USAGE" */
export function roundsOf(flags: Flags, fallback: number): number {
  const rounds = numberOf("rounds", flags.rounds, fallback);
  if (Number.isInteger(rounds) && rounds >= 1) return rounds;
  throw new BenchError("USAGE", `--rounds ${rounds}: must be a whole number from 1`);
}

/** Source: an election time-out, 1 s by default, should be several round trips. */
const ROUND_TRIP_MS_MAX = 200;

/** @param members the sizes of the clusters. @throws BenchError "USAGE" */
export function roundTripOf(flags: Flags, members: readonly number[]): number {
  const text = flags["round-trip"];
  const ms = numberOf("round-trip", text?.replace(/(?<=\d) ?ms$/i, ""), 0);
  if (ms < 0 || ms > ROUND_TRIP_MS_MAX) {
    throw new BenchError("USAGE", `--round-trip ${text}: must be 0 to ${ROUND_TRIP_MS_MAX} ms`);
  }
  if (ms === 0 || members.some((count) => count > 1)) return ms;
  throw new BenchError("USAGE", `--round-trip ${text} is between members: add --members 3`);
}

/** How `load` proves servers that somebody else runs. */
export function tlsOptions(flags: Flags): TlsOptions | undefined {
  const { cacert, cert, key } = flags;
  const skipVerify = flags["insecure-skip-tls-verify"] ?? false;
  if (!flags.tls && !skipVerify && cacert === undefined && cert === undefined) return undefined;
  return {
    ca: readPem("cacert", cacert),
    cert: readPem("cert", cert),
    key: readPem("key", key),
    skipVerify,
  };
}

/** The file as OpenSSL reads it, see `decodePem`. @throws BenchError "USAGE" */
function readPem(name: "cacert" | "cert" | "key", path: string | undefined): Buffer | undefined {
  if (path === undefined) return undefined;
  const bytes = read(name, path);
  const decoded = decodePem(bytes, name === "key" ? "private key" : "certificate");
  if (decoded.kind === "pem") return decoded.bytes;
  const message = `--${name} ${path} ${decoded.message}`;
  if (name !== "cacert") throw new BenchError("USAGE", message);
  // Node skips an unusable authority, and a load that verifies no server runs without one.
  warn(message);
  return bytes;
}

function read(name: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    throw new BenchError("USAGE", `--${name} ${path} can't be read`, { cause });
  }
}
