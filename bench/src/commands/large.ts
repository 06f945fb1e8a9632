import { writeFileSync } from "node:fs";
import { BenchError } from "../bench-error.ts";
import { runStore, storeSetting } from "../compare/run-store.ts";
import { settingsOf } from "../compare/settings.ts";
import { findPhases } from "../large/phases.ts";
import { Population } from "../objects/population.ts";
import { StoredObjects } from "../objects/stored-objects.ts";
import { formatNumber } from "../report/format.ts";
import { findWorkloads } from "../workloads/catalogue.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import { bytesOf, loadOptions, numberOf, targetsOf } from "./command-line/flag-values.ts";
import { measureAndReport, type Plan, QUOTA_ARGS, QUOTA_BYTES } from "./measuring/measure.ts";

/** In this order: the store is as the filling left it until puts begin. */
const WORKLOADS = ["start", "restart", "snapshot-save", "put-compacting", "put-defragmenting"];
/** The quota covers the data, their past revisions and what a compaction leaves free. */
const QUOTA_PER_DATA_BYTE = 5;

/** What a large store costs; returns the exit code. @throws BenchError */
export async function large(line: CommandLine): Promise<number> {
  if (line.flags.data !== undefined) return largeOfObjects(line);
  const load = loadOptions(line.flags);
  // This loop is open, so that a stalled server does not get away with fewer late calls.
  const rows = settingsOf([1], findWorkloads(WORKLOADS))[0]!.rows.map((row) =>
    row.name === "put-defragmenting"
      ? { ...row, load: { ratePerSecond: load.ratePerSecond } }
      : row,
  );
  return measureAndReport(line, {
    kind: "large",
    load: { ...load, ratePerSecond: undefined },
    settings: [{ members: 1, rows }],
    targets: await targetsOf(line.flags, "persistent"),
    moreArgs: QUOTA_ARGS,
  });
}

async function largeOfObjects(line: CommandLine): Promise<number> {
  const { flags } = line;
  if (flags.data !== "kubernetes") {
    throw new BenchError("USAGE", `--data ${flags.data}: there is only kubernetes`);
  }
  const minutes = numberOf(flags, "updates") ?? 0;
  const isTimeLapse = flags["time-lapse"] ?? false;
  if (isTimeLapse && minutes <= 0) {
    throw new BenchError("USAGE", "--time-lapse shortens --updates MINUTES: give that, too");
  }
  const phases = findPhases(flags.phases, minutes, { isTimeLapse });
  const sizeBytes = bytesOf(flags, "size");
  const load = loadOptions(flags);
  const quotaBytes = Math.max(QUOTA_BYTES, Math.round(QUOTA_PER_DATA_BYTE * sizeBytes));
  const population = await Population.load();
  const plan: Plan = {
    kind: "kubernetes",
    load,
    settings: [storeSetting(phases)],
    targets: await targetsOf(flags, "persistent"),
    moreArgs: ["--quota-backend-bytes", String(quotaBytes)],
    described: {
      data: `${formatNumber(sizeBytes / 1e9)} GB of Kubernetes' recorded objects`,
      rounds: 1,
      connections: load.connections,
      streamsPerConnection: load.streams,
      secondsPerRead: load.seconds,
      seed: load.seed,
    },
  };
  return measureAndReport(line, plan, (options) =>
    runStore(options, {
      phases,
      share: () => ({ objects: new StoredObjects(population), sizeBytes }),
      keep: (soFar) => writeFileSync(flags.json!, JSON.stringify(soFar)),
    }),
  );
}
