import { BenchError } from "../bench-error.ts";
import { runEndpoints } from "../compare/run-endpoints.ts";
import { parseMembers } from "../compare/settings.ts";
import { buildClient } from "../kubernetes/build-client.ts";
import { clientRows } from "../kubernetes/client-rows.ts";
import { findClientPhases } from "../kubernetes/phases.ts";
import { checkProfile, findProfile, type Profile } from "../kubernetes/profile.ts";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { formatNumber } from "../report/format.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import { numberOf, roundsOf, roundTripOf, targetsOf } from "./command-line/flag-values.ts";
import type { Flags } from "./command-line/flags.ts";
import { measureAndReport, QUOTA_ARGS } from "./measuring/measure.ts";
import { endpointsOf } from "./planning/running-servers.ts";

/** The load of Kubernetes through etcd's own Go client; returns the exit code. @throws BenchError */
export async function kubernetes(line: CommandLine): Promise<number> {
  const { flags } = line;
  const profile = profileOf(flags);
  const phases = findClientPhases(profile, flags.workloads);
  const seed = numberOf(flags, "seed")!;
  const rounds = roundsOf(flags);
  const [members = 1, ...more] = parseMembers(flags.members!);
  if (more.length > 0) throw new BenchError("USAGE", `--members ${flags.members}: must be 1 or 3`);
  const roundTripMs = roundTripOf(flags, [members]);
  const program = await buildClient(() => {
    console.error("Building etcd's Go client, once; it may take a minute or two");
  });
  const client = clientRows(phases, { program, profile, seed });
  const common = {
    kind: "kubernetes-load" as const,
    load: { ...DEFAULT_LOAD, seed },
    settings: [{ members, rows: client.rows }],
    described: {
      data: `${formatNumber(profile.nodes)} nodes, ${formatNumber(profile.pods)} pods`,
      members,
      profile: flags.profile!,
      rounds,
      ...profile,
      seed,
    },
  };
  try {
    if (flags.endpoint === undefined) {
      const targets = await targetsOf(flags, "persistent");
      return await measureAndReport(line, {
        ...common,
        targets,
        roundTripMs,
        moreArgs: QUOTA_ARGS,
      });
    }
    const endpoints = await endpointsOf(flags);
    const targets = endpoints.map(({ target }) => target);
    return await measureAndReport(
      line,
      { ...common, targets, isSecure: endpoints[0]!.tls !== undefined },
      (all) => runEndpoints(all, { endpoints, clean: client.clean }),
    );
  } finally {
    client.end();
  }
}

function profileOf(flags: Flags): Profile {
  const named = findProfile(flags.profile!);
  return checkProfile({
    nodes: numberOf(flags, "nodes") ?? named.nodes,
    pods: numberOf(flags, "pods") ?? named.pods,
    podBytes: numberOf(flags, "value-size") ?? named.podBytes,
    workers: numberOf(flags, "workers") ?? named.workers,
    watchers: numberOf(flags, "watchers") ?? named.watchers,
    ratePerSecond: numberOf(flags, "rate") ?? named.ratePerSecond,
    seconds: numberOf(flags, "seconds") ?? named.seconds,
  });
}
