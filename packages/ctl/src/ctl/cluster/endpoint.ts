import { enumName, etcdserverpb } from "@kvorum/api";
import { goDuration, goQuote, parseGoBool } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type Client, ClientError } from "@kvorum/client";
import { CtlError, errorText, failure } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import type { Group } from "../../cli/verb.ts";
import type { EndpointHash, EndpointHealth, EndpointStatus } from "../../output/results.ts";
import { clusterEndpoints, clusterFlag } from "../cluster-endpoints.ts";
import { type CtlContext, ctlVerb } from "../context.ts";
import { longWait } from "../long-wait.ts";

const health = ctlVerb({
  name: "health",
  usage: "health",
  summary: "Checks the healthiness of endpoints specified in `--endpoints` flag",
  flags: clusterFlag,
  argsUsed: 0,
  async run(context, { flags }) {
    const endpoints = await askedEndpoints(context, flags);
    const list = await Promise.all(endpoints.map((endpoint) => healthOf(context, endpoint)));
    context.display.show("endpointHealth", list);
    if (list.some((one) => one.error !== "")) throw new CtlError("error", "unhealthy cluster");
  },
});

/** Reads some key through consensus, then asks for alarms; either failing means unhealthy. */
async function healthOf(context: CtlContext, endpoint: string): Promise<EndpointHealth> {
  let client: Client;
  try {
    client = await context.client([endpoint]);
  } catch (error) {
    return { endpoint, isHealthy: false, took: "", error: errorText(error) };
  }
  const { kv, maintenance } = client;
  const { timeoutMs } = context;
  const startMs = nodeClock.nowMs();
  let failed: unknown;
  try {
    await kv.get("health", { timeoutMs });
  } catch (error) {
    // A user without permission was refused by consensus all the same.
    const isRefused = error instanceof ClientError && error.code === "PERMISSION_DENIED";
    if (!isRefused) failed = error;
  }
  const elapsedMs = nodeClock.nowMs() - startMs;
  const took = goDuration(elapsedMs);
  if (failed !== undefined) {
    const error = errorText(failed);
    return { endpoint, isHealthy: false, took, error };
  }
  const leftMs = Math.max(1, timeoutMs - elapsedMs);
  const error = await maintenance.alarmList({ timeoutMs: leftMs }).then(
    ({ alarms }) =>
      alarms.length === 0 ? "" : `Active Alarm(s): ${alarms.map(alarmName).join("")}`,
    () => "Unable to fetch the alarm list",
  );
  return { endpoint, isHealthy: error === "", took, error };
}

function alarmName({ alarm }: etcdserverpb.AlarmMember): string {
  return `${alarm === 0 ? "UNKNOWN" : (enumName(etcdserverpb.AlarmType, alarm) ?? "UNKNOWN")} `;
}

const status = ctlVerb({
  name: "status",
  usage: "status",
  summary: "Prints out the status of endpoints specified in `--endpoints` flag",
  description: `When --write-out is set to simple, this command prints out comma-separated status lists for each endpoint.
The items in the lists are endpoint, ID, version, storage version, db size, in use, percentage not in use, quota, is leader, is learner, raft term, raft index, raft applied index, errors, downgrade target version, downgrade enabled.`,
  flags: { ...clusterFlag, engine: flag.bool("add each member's storage engine as the last item") },
  argsUsed: 0,
  async run(context, { flags }) {
    const list: EndpointStatus[] = [];
    let failed: unknown;
    for (const endpoint of await askedEndpoints(context, flags)) {
      const client = await context.client([endpoint]);
      try {
        const response = await client.maintenance.status({ timeoutMs: context.timeoutMs });
        const engine = flags.engine ? await engineOf(client, context) : undefined;
        list.push({ endpoint, response, engine });
      } catch (error) {
        failed = error;
        const text = errorText(error);
        const what = `Failed to get the status of endpoint ${endpoint}`;
        context.io.stderr.write(`${what} (${text})\n`);
      }
    }
    context.display.show("endpointStatus", list);
    // What failed has been said, endpoint by endpoint.
    if (failed !== undefined) throw new CtlError("error", "", { cause: failed });
  },
});

/** etcd and Kvorum up to 0.3.0 don't name their engine. */
async function engineOf({ diagnostics }: Client, { timeoutMs }: CtlContext): Promise<string> {
  try {
    return (await diagnostics.engine({ timeoutMs })).name;
  } catch (error) {
    if (error instanceof ClientError && error.code === "UNIMPLEMENTED") return "unknown";
    throw error;
  }
}

const hashKv = ctlVerb({
  name: "hashkv",
  usage: "hashkv",
  summary: "Prints the KV history hash for each endpoint in --endpoints",
  flags: {
    ...clusterFlag,
    rev: flag.int("maximum revision to hash (default: latest revision)"),
  },
  argsUsed: 0,
  async run(context, { flags }) {
    const list: EndpointHash[] = [];
    let failed: unknown;
    for (const endpoint of await askedEndpoints(context, flags)) {
      const { maintenance } = await context.client([endpoint]);
      try {
        const timeoutMs = context.wholeStoreTimeoutMs;
        const response = await longWait(context.io, maintenance.hashKv(flags.rev, { timeoutMs }));
        list.push({ endpoint, response });
      } catch (error) {
        failed = error;
        const text = errorText(error);
        const what = `Failed to get the hash of endpoint ${endpoint}`;
        context.io.stderr.write(`${what} (${text})\n`);
      }
    }
    context.display.show("endpointHash", list);
    if (failed !== undefined) throw failure("error", failed);
  },
});

export const endpoint: Group<CtlContext> = {
  name: "endpoint",
  summary: "Endpoint related commands",
  verbs: [health, status, hashKv],
};

/** For etcdctl --cluster is a flag of this whole group, and so it has a variable. */
function askedEndpoints(context: CtlContext, flags: { readonly cluster: boolean }) {
  const { ETCDCTL_CLUSTER, KVORUMCTL_CLUSTER } = context.io.env;
  const text = ETCDCTL_CLUSTER || KVORUMCTL_CLUSTER || "false";
  const cluster = flags.cluster || parseGoBool(text);
  if (cluster === undefined) {
    const variable = ETCDCTL_CLUSTER ? "ETCDCTL_CLUSTER" : "KVORUMCTL_CLUSTER";
    throw new CtlError(
      "error",
      `invalid value ${goQuote(text)} for ${variable}: write true or false`,
    );
  }
  return clusterEndpoints(context, { cluster });
}
