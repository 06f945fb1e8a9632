import type { LoadOptions } from "../load/load-options.ts";
import { runMetered } from "../workloads/generators/run-metered.ts";
import type { ComparisonOptions, Session } from "./comparison-session.ts";
import { inSession, keepRun, orderOf } from "./run-comparison.ts";
import type { Comparison, RunRecord } from "./run-record.ts";
import { accessTo, type Endpoint, endpointUsage } from "./servers/endpoint.ts";
import type { Row } from "./settings.ts";
import { TimeWatch } from "./time/time-watch.ts";
import { sumUsage } from "./usage/process-usage.ts";
import { Sampler } from "./usage/sampler.ts";
import { USAGE_INTERVAL_MS, usagePoints } from "./usage/usage-points.ts";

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
  const { workload } = row;
  await workload.prepare?.({ load, server: undefined });
  const before = await usage();
  const members = addresses.map((address) => ({ endpoint: address }));
  const time = await TimeWatch.start({ members, workload, load });
  const { meter } = time;
  const sampler = new Sampler(usage, { intervalMs: USAGE_INTERVAL_MS, meter, first: before });
  const context = { load, server: undefined, onConnected: () => time.loadBegins() };
  const result = await runMetered(workload, context, () => time.loadEnds()).finally(() => {
    sampler.stop();
    time.stop();
  });
  const { generatorSeconds } = meter.read();
  const after = await usage();
  const cpuSeconds = (after.cpuSeconds ?? Number.NaN) - (before.cpuSeconds ?? Number.NaN);
  return {
    ...(await time.explain(result)),
    workload: row.name,
    target: target.name,
    round,
    result,
    cpuSeconds: Number.isNaN(cpuSeconds) ? undefined : cpuSeconds,
    rssBytes: after.rssBytes,
    usage: usagePoints(sampler.stop(after)),
    generatorCpuSeconds: generatorSeconds + (result.processesCpuSeconds ?? 0),
    writeAmplification: undefined,
  };
}

async function loadOf({ options }: Session, endpoint: Endpoint): Promise<LoadOptions> {
  return { ...options.load, ...(await accessTo(endpoint)) };
}
