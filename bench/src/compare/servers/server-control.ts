import { existsSync, rmSync } from "node:fs";
import { BenchError } from "../../bench-error.ts";
import type { RestoredServer, ServerControl, StartCost } from "../../workloads/workload.ts";
import { processUsage } from "../usage/process-usage.ts";
import { whilePortsAreTaken } from "./addresses.ts";
import { type Host, startMembers } from "./host.ts";
import { type ServerProcess, startServer } from "./server-process.ts";

/**
 * What a workload may do to `host` beyond requests. A restart replaces all its processes, and
 * reports the cost of the last one to serve.
 */
export function controlOf(host: Host): ServerControl {
  const { dataDir } = host.members[0]!;
  const { identity, sockets, memory, moreArgs = [] } = host.options;
  const startAgain = async (): Promise<StartCost> => {
    // From here on the peak is that of the new process.
    memory?.takePeak();
    const starts = host.members.map(({ dataDir, endpoint, place }) => ({
      dataDir,
      place,
      identity,
      sockets,
      memory,
      moreArgs,
      endpoint,
    }));
    const servers = await whilePortsAreTaken(() => startMembers(host.target, starts));
    host.members.splice(0, servers.length, ...servers);
    return startCostOf(servers.reduce((last, one) => (one.readyMs > last.readyMs ? one : last)));
  };
  return {
    dataDir,
    endpoints: host.members.map(({ endpoint }) => endpoint),
    backend: host.target.backend,
    async restart() {
      await Promise.all(host.members.map((member) => member.stop()));
      return startAgain();
    },
    startEmpty: () => startEmpty(host, `${dataDir}-empty`),
    restore: (file) => restore(host, file, `${dataDir}-restored`),
  };
}

async function startEmpty(host: Host, dataDir: string): Promise<StartCost> {
  const { identity, sockets, moreArgs = [] } = host.options;
  const server = await whilePortsAreTaken(() =>
    startServer(host.target, { dataDir, identity, sockets, moreArgs }),
  );
  const cost = startCostOf(server);
  await server.stop();
  rmSync(dataDir, { recursive: true, force: true });
  return cost;
}

/** The startup cost of a server that has just responded for the first time. */
function startCostOf({ pid, readyMs }: ServerProcess): StartCost {
  const { cpuSeconds = Number.NaN } = processUsage(pid);
  return { readyMs, cpuMs: cpuSeconds * 1000 };
}

/** @throws BenchError "SERVER" */
async function restore(host: Host, file: string, dataDir: string): Promise<RestoredServer> {
  const { utility } = host.target;
  if (!existsSync(utility.command)) {
    throw new BenchError("SERVER", `${utility.command}, which restores snapshots, is not there`);
  }
  const { identity, sockets, moreArgs = [] } = host.options;
  const server = await whilePortsAreTaken(() => {
    rmSync(dataDir, { recursive: true, force: true });
    return startServer(host.target, { dataDir, identity, sockets, moreArgs, snapshot: { file } });
  });
  return {
    endpoint: server.endpoint,
    restoreMs: server.restoreMs,
    async stop() {
      await server.stop();
      rmSync(dataDir, { recursive: true, force: true });
    },
  };
}
