import type { LoadOptions } from "../load/load-options.ts";
import { runMetered } from "../workloads/generators/run-metered.ts";
import type { ComparisonOptions, Session } from "./comparison-session.ts";
import { inSession, keepRun, orderOf } from "./run-comparison.ts";
import type { Comparison, RunRecord } from "./run-record.ts";
import { accessTo, type Endpoint, endpointUsage } from "./servers/endpoint.ts";
import type { Row } from "./settings.ts";
import { sumUsage } from "./usage/process-usage.ts";
import { UsageWatch } from "./usage/usage-watch.ts";

/**
 * Compares servers that somebody else runs, as `runComparison` does those that it starts: each row on
 * one after the other. What they use is what they say themselves at /metrics.
 */
export function runEndpoints(
  options: ComparisonOptions,
  { endpoints }: { readonly endpoints: readonly Endpoint[] },
): Promise<Comparison> {
  const rows = options.settings.flatMap((setting) => setting.rows);
  const steps = options.rounds * endpoints.length * rows.length;
  return inSession(options, steps, async (session) => {
    for (let round = 0; round < options.rounds && !options.isInterrupted(); round++) {
      const order = orderOf(endpoints, round);
      for (const row of rows) {
        for (const endpoint of order) await runRow(session, { endpoint, row, round });
      }
    }
  });
}

interface Run {
  readonly endpoint: Endpoint;
  readonly row: Row;
  readonly round: number;
}

async function runRow(session: Session, run: Run): Promise<void> {
  if (session.options.isInterrupted()) return;
  const { endpoint, row, round } = run;
  const { target } = endpoint;
  session.step(`${target.name}: ${row.name}`);
  await keepRun(session, { name: row.name, target, round }, () => measure(session, run));
}

async function measure(session: Session, { endpoint, row, round }: Run): Promise<RunRecord> {
  const { addresses, target, tls } = endpoint;
  const usage = async () =>
    sumUsage(await Promise.all(addresses.map((address) => endpointUsage(address, tls))));
  const load = { ...(await loadOf(session, endpoint)), ...row.load };
  const context = { load, server: undefined };
  await row.workload.prepare?.(context);
  const before = await usage();
  const own = process.cpuUsage();
  const watch = new UsageWatch(usage);
  const result = await runMetered(row.workload, context).finally(() => watch.stop());
  const { user, system } = process.cpuUsage(own);
  const after = await usage();
  const cpuSeconds = (after.cpuSeconds ?? Number.NaN) - (before.cpuSeconds ?? Number.NaN);
  return {
    workload: row.name,
    target: target.name,
    round,
    result,
    cpuSeconds: Number.isNaN(cpuSeconds) ? undefined : cpuSeconds,
    rssBytes: after.rssBytes,
    usage: watch.stop(after),
    generatorCpuSeconds: (user + system) / 1e6 + (result.processesCpuSeconds ?? 0),
    writeAmplification: undefined,
  };
}

async function loadOf({ options }: Session, endpoint: Endpoint): Promise<LoadOptions> {
  return { ...options.load, ...(await accessTo(endpoint)) };
}
