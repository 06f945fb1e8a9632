import { join } from "node:path";
import { nodeClock } from "@kvorum/base/node";
import type { ComparisonOptions } from "../compare/comparison-session.ts";
import { inSession, keepRun, orderOf, withHosts } from "../compare/run-comparison.ts";
import type { Comparison, RunRecord } from "../compare/run-record.ts";
import { findLeader, type Host } from "../compare/servers/host.ts";
import { timedResult } from "../load/load-result.ts";
import { type Disruption, recovered } from "./disruptions.ts";
import { type Put, SteadyWriter, sleep } from "./steady-writer.ts";

/** Measures each disruption on a new cluster of each server. The servers alternate in a round. */
export async function runPauses(
  options: ComparisonOptions,
  { disruptions, members }: { readonly disruptions: readonly Disruption[]; members: number },
): Promise<Comparison> {
  const runs = Array.from({ length: options.rounds }, (_, round) =>
    disruptions.flatMap((disruption) =>
      orderOf(options.targets, round)
        .filter((target) => disruption.appliesTo?.(target) ?? true)
        .map((target) => ({ name: disruption.name, disruption, target, round })),
    ),
  ).flat();
  const { warmupSeconds } = options.load;
  const report = await inSession(options, 2 * runs.length, async (session) => {
    const directory = join(session.directory, "store");
    for (const run of runs) {
      const { name, disruption, target, round } = run;
      await withHosts(session, { targets: [target], round, directory, members }, async ([host]) => {
        if (host === undefined) return;
        session.step(`${target.name}: ${name}`);
        await keepRun(session, run, () => measurePause(host, disruption, { round, warmupSeconds }));
      });
    }
  });
  return { ...report, workloads: disruptions.map(({ name, title }) => ({ name, title })) };
}

/** Disrupts a cluster under a steady load, checks its data, and ends it. @throws BenchError */
export async function measurePause(
  host: Host,
  disruption: Disruption,
  { round, warmupSeconds }: { readonly round: number; readonly warmupSeconds: number },
): Promise<RunRecord> {
  const leadership = await findLeader(host);
  const { leader, followers } = leadership;
  using writer = new SteadyWriter(host.options.identity?.client);
  // The follower that becomes the leader recovers first, so no follower may have the load always.
  await writer.moveTo(followers[round % followers.length]!.endpoint);
  await sleep(1000 * warmupSeconds);
  await writer.acknowledged();
  const errors: Record<string, number> = {};
  if ((await findLeader(host)).term !== leadership.term) {
    errors["the cluster elected a leader during the warm-up"] = 1;
  }
  const fromMs = nodeClock.nowMs();
  await disruption.run({ ...leadership, host, writer });
  if (disruption.endsLeader) host.members.splice(host.members.indexOf(leader), 1);
  await recovered(writer);
  await writer.finish();
  const result = resultSince(fromMs, writer.puts);
  for (const { endpoint, place } of host.members) {
    const lost = await writer.lostAt(endpoint);
    if (lost > 0) errors[`member ${place.name} has lost an acknowledged put`] = lost;
  }
  // With SIGTERM, a leader would wait for a successor among members that are stopping too.
  await Promise.all(host.members.splice(0).map((member) => member.kill()));
  const run = { workload: disruption.name, target: host.target.name, round };
  const unknown = { cpuSeconds: undefined, rssBytes: undefined, writeAmplification: undefined };
  return { ...run, ...unknown, result: { ...result, errors } };
}

/** The puts that were acknowledged from `fromMs` on, the longest time without one, and the failed. */
export function resultSince(fromMs: number, puts: readonly Put[]): RunRecord["result"] {
  const all = puts.flatMap(({ startedMs, outcome }) =>
    typeof outcome === "object" ? [{ startedMs, endedMs: outcome.endedMs }] : [],
  );
  const acknowledged = all.filter(({ endedMs }) => endedMs >= fromMs);
  const endsMs = acknowledged.map(({ endedMs }) => endedMs).sort((a, b) => a - b);
  const pauseMs = endsMs.reduce((most, ms, i) => Math.max(most, ms - (endsMs[i - 1] ?? fromMs)), 0);
  return timedResult(
    acknowledged.map(({ startedMs, endedMs }) => endedMs - startedMs),
    {
      seconds: (endsMs.at(-1)! - fromMs) / 1000,
      figures: { pauseMs, failedPuts: puts.length - all.length },
    },
  );
}
