import { BenchError } from "../bench-error.ts";
import { STEADY } from "../compare/run-record.ts";
import { formatWhole } from "../report/format.ts";
import type { Workload } from "../workloads/workload.ts";
import type { ClientProcess } from "./client-process.ts";
import { clientResult } from "./client-result.ts";
import type { Profile } from "./profile.ts";

/** A phase of the Go program, which knows it by its name. */
export type ClientPhase = Workload<Pick<ClientProcess, "run">>;

const UPDATES = {
  calls: ["update"],
  parts: { event: "from the update until the last watch has its event" },
};

const STEADY_MIX = {
  family: STEADY,
  calls: ["renew", "update", "get", "create", "list"],
  parts: {
    renew: "renew a node's lease, every 10 s",
    update: "update a pod",
    get: "get a pod",
    create: "create an event that expires",
    list: "a page of 500 pods",
    event: "from the update until three watches have its event",
    "client delay": "from when a call is due until the client starts it; part of each latency",
  },
};

/** In the order in which they run: the others need the pods of the first. */
export function clientPhases({
  pods,
  nodes,
  workers,
  watchers,
  ratePerSecond,
}: Profile): ClientPhase[] {
  const renewals = `at which ${formatWhole(nodes)} nodes renew their leases`;
  const watches = `${watchers} watches, a stream each, follow all with the old values`;
  return [
    phase("create", `create ${formatWhole(pods)} pods with ${workers} workers`),
    phase("update", "update each pod at its last revision (GuaranteedUpdate)"),
    phase("update-watched", `update pods while ${watches}`, UPDATES),
    phase("update-shared", `the same with all ${watchers} watches on one stream`, UPDATES),
    phase("list", "list all pods in pages of 500; a call is a page"),
    phase("list-stream", "list all pods with one RangeStream; a call is a list"),
    phase("get", "get one pod"),
    phase("steady", `${formatWhole(ratePerSecond)} calls a second, ${renewals}`, STEADY_MIX),
  ];
}

/** @param options.calls the kinds of calls whose rate and latency are the phase's own */
function phase(
  name: string,
  title: string,
  { calls = [name], parts = {}, family = "As fast as the server can" } = {},
): ClientPhase {
  const run: ClientPhase["run"] = async (client) =>
    clientResult(await client.run(name), { calls, parts: Object.keys(parts) });
  return { name, title, family, parts, run };
}

/** Those that a list names, or all; always behind the first. @throws BenchError "USAGE" */
export function findClientPhases(profile: Profile, list: string | undefined): ClientPhase[] {
  const all = clientPhases(profile);
  const known = all.map(({ name }) => name);
  const names = list?.split(",") ?? known;
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new BenchError("USAGE", `--workloads ${unknown}: there are ${known.join(", ")}`);
  }
  return all.filter(({ name }, i) => i === 0 || names.includes(name));
}
