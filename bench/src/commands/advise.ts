import {
  type AdviceData,
  compressedShare,
  compresses,
  generatedData,
  snapshotData,
} from "../advise/advice-data.ts";
import { adviceSetting, type Script } from "../advise/advice-script.ts";
import { PREFERENCES } from "../advise/measures.ts";
import { BenchError } from "../bench-error.ts";
import type { Target } from "../compare/servers/target.ts";
import { parseMembers } from "../compare/settings.ts";
import { COLD_STORE_BYTES } from "../engines/cold-gets.ts";
import { readChangeLog } from "../replay/change-log.ts";
import { shortName } from "../report/format.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import {
  loadOptions,
  numbered,
  optionalTarget,
  roundsOf,
  scratchOf,
  targetsOf,
} from "./command-line/flag-values.ts";
import type { Flags } from "./command-line/flags.ts";
import { warn } from "./command-line/warn.ts";
import { measureAndReport } from "./measuring/measure.ts";
import { checkDisk, memberBytesOf } from "./planning/disk-space.ts";
import { interleaved } from "./planning/interleaving.ts";
import { limitArgs, replayPlanner, restorable } from "./planning/own-data.ts";

const OVERWRITES = { quick: 25_000, full: 100_000 };
/** Large values get fewer overwrites, so that these stay below this many bytes for each of the above. */
const OVERWRITE_BYTES = 1_000;
/** Large values get a lower steady rate, which every engine and disk should keep up with. */
const STEADY = { rate: 1_000, bytesPerSecond: 10e6 };
/** A shorter change log says too little about which keys are hot, and about their values' sizes. */
const STEPS_MIN = 100;
/** A low steady rate gets more time, so that its p99 has samples enough. */
const STEADY_RUN = { writesMin: 150, secondsMax: 10 };
/** A round with a replay takes twice as long, so a quick run on a snapshot makes fewer. */
const QUICK_SNAPSHOT_ROUNDS = 3;

/** Measures engines and says which to take; returns the exit code. @throws BenchError */
export async function advise(line: CommandLine): Promise<number> {
  const { flags } = line;
  const prefer = preferenceOf(flags);
  const members = parseMembers(flags.members!);
  const isBrief = flags.quick === true && flags.snapshot !== undefined;
  const rounds = isBrief && !line.given.rounds ? QUICK_SNAPSHOT_ROUNDS : roundsOf(flags);
  const asked = loadOptions(flags);
  const named = await contendersOf(flags);
  const planReplay = replayPlanner(line);
  const { snapshot } = flags;
  const data =
    snapshot === undefined ? generatedData(asked) : await snapshotData(snapshot, asked.seed);
  const changeLog = snapshot === undefined ? undefined : await readChangeLog(snapshot);
  const replay =
    changeLog && changeLog.steps.length >= STEPS_MIN ? planReplay(changeLog) : undefined;
  if (changeLog !== undefined && replay === undefined) {
    warn(`the snapshot's history has fewer than ${STEPS_MIN} writes, so plain puts take its place`);
  }
  const putBytes = data.shape.keyBytes + data.shape.valueBytes;
  const share = compressedShare(data, warn);
  const cold = coldLoad(data, flags, snapshot === undefined ? asked.entropy : share);
  const script: Script = {
    fills: snapshot === undefined,
    cold: isBrief && !flags["exceeds-memory"] ? undefined : cold,
    overwrites: Math.ceil(
      OVERWRITES[flags.quick ? "quick" : "full"] * Math.min(1, OVERWRITE_BYTES / putBytes),
    ),
    replay,
    ...steadyLoad(replay?.described.steadyRate ?? asked.ratePerSecond, { ...asked, putBytes }),
  };
  const load = { ...asked, ...data.shape, ratePerSecond: undefined };
  const directory = scratchOf(flags);
  const { storeBytes } = data;
  // The snapshot's private copy takes as much as a store.
  await checkDisk(directory, storeBytes + Math.max(...members) * memberBytesOf(load, storeBytes));
  const targets = compresses(share) ? await withCompressed(named, { isBrief }) : named;
  const settings = members.map((count) => adviceSetting(count, script));
  return measureAndReport(line, {
    kind: "advise",
    rounds,
    load,
    targets,
    settings: await interleaved(settings, { directory, servers: targets.length, load, storeBytes }),
    data: data.dataset,
    snapshotPath: snapshot,
    watchesMemory: true,
    // One failure rules an engine out of the advice, so its other rounds would be lost time.
    dropsFailed: true,
    moreArgs: limitArgs(Math.max(data.putBytesMax, changeLog?.stepBytesMax ?? 0)),
    described: {
      data: data.description + (replay === undefined ? data.writes : "; writes replay its history"),
      ...replay?.described,
      rounds,
      members: members.join(" and "),
      prefer: prefer ?? "nothing",
      ...(flags["exceeds-memory"] && { exceedsMemory: "yes" }),
      accuracy: flags.quick ? "indicative" : "full",
      steadyRate: script.steadyRate,
      overwrites: script.overwrites,
      seed: load.seed,
      secondsPerRun: load.seconds,
      warmupSeconds: load.warmupSeconds,
      connections: load.connections,
      streamsPerConnection: load.streams,
      transport: flags.tls ? "TLS" : "plain text",
    },
  });
}

function steadyLoad(rate: number | undefined, load: { seconds: number; putBytes: number }) {
  const steadyRate =
    rate ?? Math.ceil(Math.min(STEADY.rate, STEADY.bytesPerSecond / load.putBytes));
  const needed = Math.min(STEADY_RUN.secondsMax, STEADY_RUN.writesMin / steadyRate);
  return { steadyRate, steadySeconds: Math.max(load.seconds, needed) };
}

/** Cold reads get generated values of the data's mean size, which compress as well as the data. */
function coldLoad({ shape }: AdviceData, flags: Flags, entropy: number): Script["cold"] {
  const records = Math.ceil(COLD_STORE_BYTES / (shape.keyBytes + shape.valueBytes));
  // Where the score needs them, the store must be large enough however small the data are.
  const keyCount = flags["exceeds-memory"]
    ? Math.ceil(records / Math.max(entropy, 0.25))
    : Math.min(records, shape.keyCount);
  return { keyCount, entropy };
}

function preferenceOf({ prefer }: Flags): string | undefined {
  if (prefer === undefined || PREFERENCES.some((name) => name === prefer)) return prefer;
  throw new BenchError("USAGE", `--prefer ${prefer}: must be one of ${PREFERENCES.join(", ")}`);
}

const DEFAULT_ENGINE = "lmdb";

/** The reference, which wins a tie, is the default engine if that is among them. */
async function contendersOf(flags: Flags): Promise<Target[]> {
  const targets = await targetsOf(flags);
  const volatile = targets.find(({ isPersistent }) => !isPersistent);
  if (volatile !== undefined) {
    const name = shortName(volatile.name);
    const remedy = "leave it out, or measure it with the command compare";
    throw new BenchError("USAGE", `--engines ${name} keeps nothing on the disk: ${remedy}`);
  }
  const engines = targets.filter(({ backend }) => backend !== undefined);
  if (engines.length < 2) {
    const remedy =
      "name two or more in --engines, such as 'lmdb,lmdb?values=zstd'. The commands replay and " +
      "compare measure a single engine against etcd";
    throw new BenchError("USAGE", `advise has only one engine to choose from: ${remedy}`);
  }
  const reference = engines.find(({ backend }) => backend === DEFAULT_ENGINE) ?? engines[0];
  return (flags.snapshot === undefined ? targets : restorable(targets, flags)).map((target) => ({
    ...target,
    isReference: target === reference,
  }));
}

/**
 * Puts each engine's form with `values=zstd` behind it, unless it was named or there is none.
 * @param options.isBrief only the reference's
 */
async function withCompressed(
  targets: readonly Target[],
  { isBrief }: { isBrief: boolean },
): Promise<Target[]> {
  const all: Target[] = [];
  for (const target of targets) {
    all.push(target);
    const plain = target.backend;
    if (plain === undefined || (isBrief && !target.isReference)) continue;
    const backend = `${plain}${plain.includes("?") ? "&" : "?"}values=zstd`;
    const isKnown = [...targets, ...all].some((other) => other.backend === backend);
    if (isKnown || /[?&]values=/.test(plain)) continue;
    const compressed = await optionalTarget(backend);
    if (compressed !== undefined) all.push(compressed);
  }
  return numbered(all);
}
