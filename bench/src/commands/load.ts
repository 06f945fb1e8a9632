import { writeFileSync } from "node:fs";
import { BenchError } from "../bench-error.js";
import type { LoadOptions } from "../load/load-options.js";
import type { LoadResult } from "../load/load-result.js";
import { formatLatency, formatNumber, formatRate } from "../report/format.js";
import { fill } from "../workloads/kv-workloads.js";
import { withClient } from "../workloads/rpc-client.js";
import { runMetered } from "../workloads/run-metered.js";
import type { Workload } from "../workloads/workload.js";
import type { CommandLine } from "./command-line.js";
import { workloadsOf } from "./compare.js";
import { loadOptions, tlsOptions } from "./flag-values.js";
import { warnOfIgnoredFlags } from "./ignored-flags.js";

/** Against servers that somebody else runs; returns the exit code. @throws BenchError */
export async function load({ flags, given }: CommandLine): Promise<number> {
  const endpoints = flags.endpoint ?? [];
  if (endpoints.length === 0) throw new BenchError("USAGE", "load needs --endpoint HOST:PORT");
  const tls = tlsOptions(flags);
  const options = { ...loadOptions(flags), tls, endpoints };
  const chosen = workloadsOf(flags);
  const isSpared = flags.workloads === undefined && (await holdsKeys(options));
  const workloads = chosen.filter((workload) => whyLeftOut(workload, isSpared) === undefined);
  warnOfIgnoredFlags(given, workloads);
  let errors = 0;
  const note = (name: string, found: Readonly<Record<string, number>>): void => {
    for (const [what, times] of Object.entries(found)) {
      errors += times;
      console.log(`  error: ${name}: ${what} (${times} times)`);
    }
  };
  if (!flags["no-fill"] && workloads.some((workload) => workload.needsFill)) {
    note("fill", (await fill(options)).errors);
  }
  const results: Record<string, LoadResult> = {};
  for (const workload of workloads) {
    const context = { load: options, server: undefined };
    await workload.prepare?.(context);
    const result = await runMetered(workload, context);
    const { p50Us, p99Us, p999Us, maxUs } = result.latency;
    const figures = Object.entries(result.figures).map(
      ([name, value]) => `, ${name} ${formatNumber(value)}`,
    );
    console.log(
      `${workload.name}: ${formatRate(result.ratePerSecond, result.unit)}, ` +
        `p50 ${formatLatency(p50Us)}, p99 ${formatLatency(p99Us)}, ` +
        `p99.9 ${formatLatency(p999Us)}, max ${formatLatency(maxUs)}${figures.join("")}`,
    );
    note(workload.name, result.errors);
    results[workload.name] = result;
    if (flags.json === undefined) continue;
    // Scripts read the last result at the top.
    writeFileSync(flags.json, JSON.stringify({ ...result, workloads: results }));
  }
  for (const workload of chosen) {
    const reason = whyLeftOut(workload, isSpared);
    if (reason !== undefined) console.log(`${workload.name}: left out, since ${reason}`);
  }
  return errors === 0 ? 0 : 1;
}

/** @param isSpared the store may be somebody's, and the workloads were not named */
function whyLeftOut(workload: Workload, isSpared: boolean): string | undefined {
  if (workload.needsControl) return "it must stop the server";
  if (workload.isUncached) return "it must start the server without its cache";
  if (!isSpared || !workload.touchesWholeStore) return undefined;
  return "it acts on the whole store, which held keys before; --workloads runs it anyway";
}

async function holdsKeys(options: LoadOptions): Promise<boolean> {
  const all = { key: Buffer.alloc(1), rangeEnd: Buffer.alloc(1), countOnly: true };
  return (await withClient(options, (client) => client.range(all))).count > 0;
}
