import { execFile } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { promisify } from "node:util";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.js";
import type { RestoredServer, ServerControl, StartCost } from "../workloads/workload.js";
import { addFollower } from "./add-follower.js";
import { whilePortsAreTaken } from "./free-ports.js";
import type { Host } from "./host.js";
import { processUsage } from "./process-usage.js";
import { type ServerProcess, startServer } from "./server-process.js";

/**
 * What a workload may do to `host`, one process, beyond requests; a restart puts another process in
 * its place.
 */
export function controlOf(host: Host): ServerControl {
  const { dataDir, endpoint, place } = host.members[0]!;
  const { identity, memory, moreArgs = [] } = host.options;
  const port = Number(endpoint.slice(endpoint.lastIndexOf(":") + 1));
  const startAgain = async (): Promise<StartCost> => {
    // From here on the peak is that of the new process.
    memory?.takePeak();
    const server = await whilePortsAreTaken(() =>
      startServer(host.target, { dataDir, port, place, identity, memory, moreArgs }),
    );
    host.members[0] = server;
    return startCostOf(server);
  };
  return {
    dataDir,
    async restart() {
      await host.members[0]!.stop();
      return startAgain();
    },
    async crash() {
      await host.members[0]!.kill();
      return startAgain();
    },
    addFollower: () => addFollower(host),
    startEmpty: () => startEmpty(host, `${dataDir}-empty`),
    restore: (file) => restore(host, file, `${dataDir}-restored`),
  };
}

async function startEmpty(host: Host, dataDir: string): Promise<StartCost> {
  const { identity, moreArgs = [] } = host.options;
  const server = await whilePortsAreTaken(() =>
    startServer(host.target, { dataDir, identity, moreArgs }),
  );
  const cost = startCostOf(server);
  await server.stop();
  rmSync(dataDir, { recursive: true, force: true });
  return cost;
}

/** Of a server that has just answered for the first time. */
function startCostOf({ pid, readyMs }: ServerProcess): StartCost {
  const { cpuSeconds = Number.NaN } = processUsage(pid);
  return { readyMs, cpuMs: cpuSeconds * 1000 };
}

const run = promisify(execFile);

/** @throws BenchError "SERVER" */
async function restore(host: Host, file: string, dataDir: string): Promise<RestoredServer> {
  const { utility, restoreArgs } = host.target;
  if (!existsSync(utility.command)) {
    throw new BenchError("SERVER", `${utility.command}, which restores snapshots, is not there`);
  }
  const startMs = nodeClock.nowMs();
  const args = [...utility.args, "snapshot", "restore", file, "--data-dir", dataDir];
  try {
    await run(utility.command, [...args, ...restoreArgs]);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new BenchError("SERVER", `a snapshot was not restored: ${reason}`, { cause });
  }
  const restoreMs = nodeClock.nowMs() - startMs;
  const { identity, moreArgs = [] } = host.options;
  const server = await whilePortsAreTaken(() =>
    startServer(host.target, { dataDir, identity, moreArgs }),
  );
  return {
    ...{ endpoint: server.endpoint, restoreMs },
    async stop() {
      await server.stop();
      rmSync(dataDir, { recursive: true, force: true });
    },
  };
}
