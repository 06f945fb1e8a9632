import { writeFileSync } from "node:fs";
import { BenchError } from "../bench-error.js";
import { runStore, storeSetting } from "../compare/run-store.js";
import { findPhases } from "../large/phases.js";
import type { LoadOptions } from "../load/load-options.js";
import { Population } from "../objects/population.js";
import { StoredObjects } from "../objects/stored-objects.js";
import { formatNumber } from "../report/format.js";
import { checkLoad, report, withProgress } from "./compare.js";
import { bytesOf, loadOptions, numberOf, targetsOf } from "./flag-values.js";
import type { CommandLine } from "./flags.js";
import { reportPaths } from "./output-paths.js";

const NAME = "bench-kubernetes";
const SIZE_BYTES = 1e9;
/** As wide as a few API servers that are busy. */
const LOAD = { connections: "10", streams: "10" };
/** Room for the data, their history and what a compaction leaves free. */
const QUOTA_SHARE = 5;
const QUOTA_BYTES_LEAST = 8 * 2 ** 30;

/** What a store with a cluster's objects costs; returns the exit code. @throws BenchError */
export async function largeCluster({ flags, text }: CommandLine): Promise<number> {
  if (flags.data !== "kubernetes") {
    throw new BenchError("USAGE", `--data ${flags.data}: there is only kubernetes`);
  }
  const paths = reportPaths(flags, NAME);
  const minutes = numberOf("updates", flags.updates, 0);
  const isTimeLapse = flags["time-lapse"] ?? false;
  if (isTimeLapse && minutes <= 0) {
    throw new BenchError("USAGE", "--time-lapse shortens --updates MINUTES: give that, too");
  }
  const phases = findPhases(flags.phases, minutes, { isTimeLapse });
  const sizeBytes = bytesOf("size", flags.size, SIZE_BYTES);
  const load = checkLoad(loadOptions({ ...LOAD, ...flags }, { seconds: 10, warmupSeconds: 1 }));
  const quotaBytes = Math.max(QUOTA_BYTES_LEAST, QUOTA_SHARE * sizeBytes);
  const population = new Population(load.seed);
  const comparison = await withProgress(
    (options) =>
      runStore(options, {
        phases,
        share: () => ({ objects: new StoredObjects(population), sizeBytes }),
        keep: (soFar) => writeFileSync(paths.json, JSON.stringify(soFar)),
      }),
    {
      kind: "kubernetes",
      command: text,
      load,
      rounds: 1,
      settings: [storeSetting(phases)],
      targets: await targetsOf(flags, "persistent"),
      isSecure: flags.tls ?? false,
      moreArgs: ["--quota-backend-bytes", String(Math.round(quotaBytes))],
      scratchDir: flags["scratch-dir"],
      described: describe(load, sizeBytes),
    },
  );
  return report(comparison, paths);
}

function describe(load: Omit<LoadOptions, "endpoints">, sizeBytes: number) {
  return {
    data: `${formatNumber(sizeBytes / 1e9)} GB of Kubernetes' objects`,
    rounds: 1,
    connections: load.connections,
    streamsPerConnection: load.streams,
    secondsPerRead: load.seconds,
    seed: load.seed,
  };
}
