import { BenchError } from "../bench-error.js";
import { findEndpoint } from "../compare/endpoint.js";
import { runComparison } from "../compare/run-comparison.js";
import { runEndpoints } from "../compare/run-endpoints.js";
import { parseMembers } from "../compare/settings.js";
import { buildClient } from "../kubernetes/build-client.js";
import { clientRows } from "../kubernetes/client-rows.js";
import { findClientPhases } from "../kubernetes/phases.js";
import { checkProfile, findProfile, type Profile } from "../kubernetes/profile.js";
import { DEFAULT_LOAD } from "../load/load-options.js";
import { formatNumber } from "../report/format.js";
import { QUOTA_ARGS, report, withProgress } from "./compare.js";
import { numberOf, roundsOf, roundTripOf, targetsOf, tlsOptions } from "./flag-values.js";
import type { CommandLine, Flags } from "./flags.js";
import { reportPaths } from "./output-paths.js";

const NAME = "bench-kubernetes-load";
const PROFILE = "small";

/** The load of Kubernetes through etcd's own Go client; returns the exit code. @throws BenchError */
export async function kubernetes({ flags, text }: CommandLine): Promise<number> {
  const paths = reportPaths(flags, NAME);
  const profile = profileOf(flags);
  const phases = findClientPhases(flags.workloads);
  const seed = numberOf("seed", flags.seed, DEFAULT_LOAD.seed);
  const rounds = roundsOf(flags, 1);
  const [members = 1, ...more] = parseMembers(flags.members ?? "1");
  if (more.length > 0) throw new BenchError("USAGE", `--members ${flags.members}: must be 1 or 3`);
  const roundTripMs = roundTripOf(flags, [members]);
  const program = await buildClient(() => {
    console.error("Building etcd's Go client, once; it may take a minute or two");
  });
  const client = clientRows(phases, { program, profile, seed });
  const common = {
    kind: "kubernetes-load" as const,
    command: text,
    rounds,
    load: { ...DEFAULT_LOAD, seed },
    settings: [{ members, rows: client.rows }],
    described: {
      data: `${formatNumber(profile.nodes)} nodes, ${formatNumber(profile.pods)} pods`,
      members,
      profile: flags.profile ?? PROFILE,
      rounds,
      ...profile,
      seed,
    },
  };
  try {
    const comparison =
      flags.endpoint === undefined
        ? await withProgress(runComparison, {
            ...common,
            targets: await targetsOf(flags, "persistent"),
            isSecure: flags.tls ?? false,
            moreArgs: QUOTA_ARGS,
            roundTripMs,
            scratchDir: flags["scratch-dir"],
          })
        : await compareEndpoints(flags.endpoint);
    return report(comparison, paths);
  } finally {
    client.end();
  }

  async function compareEndpoints(texts: readonly string[]) {
    const tls = tlsOptions(flags);
    const endpoints = await Promise.all(
      texts.map((one, i) => findEndpoint(one, { tls, isReference: i === 0 })),
    );
    const targets = endpoints.map(({ target }) => target);
    return withProgress((options) => runEndpoints(options, { endpoints, clean: client.clean }), {
      ...common,
      targets,
      isSecure: tls !== undefined,
    });
  }
}

function profileOf(flags: Flags): Profile {
  const named = findProfile(flags.profile ?? PROFILE);
  return checkProfile({
    nodes: numberOf("nodes", flags.nodes, named.nodes),
    pods: numberOf("pods", flags.pods, named.pods),
    podBytes: numberOf("value-size", flags["value-size"], named.podBytes),
    workers: numberOf("workers", flags.workers, named.workers),
    watchers: numberOf("watchers", flags.watchers, named.watchers),
    ratePerSecond: numberOf("rate", flags.rate, named.ratePerSecond),
    seconds: numberOf("seconds", flags.seconds, named.seconds),
  });
}
