import { runComparison } from "../compare/run-comparison.js";
import { type Setting, settingsOf } from "../compare/settings.js";
import { findWorkloads } from "../workloads/catalogue.js";
import { checkLoad, QUOTA_ARGS, report, withProgress } from "./compare.js";
import { loadOptions, roundsOf, targetsOf } from "./flag-values.js";
import type { CommandLine, Flags } from "./flags.js";
import { largeCluster } from "./large-cluster.js";
import { reportPaths } from "./output-paths.js";

const KEYS = 1_000_000;
const SECONDS = 10;
/** The servers come from a restart when the first puts begin. */
const WARM_UP_SECONDS = 2;
/** In this order: the store is as the filling left it until puts begin. */
const WORKLOADS = ["start", "restart", "snapshot-save", "put-compacting", "put-defragmenting"];
/**
 * Calls a second while latency is measured during defragmentation. The loop is open, so that a
 * stalled server does not get away with fewer late calls. The rate is low enough for etcd to queue
 * every call during a stall of seconds: it refuses new ones once 5,000 are waiting.
 */
const DEFRAGMENT_RATE = "1000";

/** What a large store costs; returns the exit code. @throws BenchError */
export async function large(line: CommandLine): Promise<number> {
  const { flags, text } = line;
  if (flags.data !== undefined) return largeCluster(line);
  const paths = reportPaths(flags, "bench-large");
  const load = checkLoad({
    ...loadOptions(flags, { keyCount: KEYS, seconds: SECONDS, warmupSeconds: WARM_UP_SECONDS }),
    ratePerSecond: undefined,
  });
  const comparison = await withProgress(runComparison, {
    kind: "large",
    command: text,
    load,
    settings: [largeSetting(flags)],
    targets: await targetsOf(flags, "persistent"),
    rounds: roundsOf(flags, 1),
    isSecure: flags.tls ?? false,
    moreArgs: QUOTA_ARGS,
    scratchDir: flags["scratch-dir"],
  });
  return report(comparison, paths);
}

function largeSetting(flags: Flags): Setting {
  const { ratePerSecond } = checkLoad(
    loadOptions({ ...flags, rate: flags.rate ?? DEFRAGMENT_RATE }),
  );
  const [setting] = settingsOf([1], findWorkloads(WORKLOADS));
  const rows = setting!.rows.map((row) =>
    row.name === "put-defragmenting" ? { ...row, load: { ratePerSecond } } : row,
  );
  return { members: 1, rows };
}
