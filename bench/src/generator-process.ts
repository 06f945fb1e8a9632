import { BenchError } from "./bench-error.ts";
import { threadTime, timeBetween } from "./compare/usage/process-usage.ts";
import { findWorkloads } from "./workloads/catalogue.ts";
import type { Share, TeamMessage } from "./workloads/generators/generator-team.ts";
import type { Team } from "./workloads/workload.ts";

/** A generator process: runs the one share that its parent sends, responds, and ends. */
process.once("message", async (share: Share) => {
  const { load, index, size } = share;
  const [workload] = findWorkloads([share.workload]);
  let response: TeamMessage;
  try {
    const team: Team = { index, size, meet };
    // All begin at a time, however long each took to start.
    await meet();
    const [before, threadBefore] = [process.cpuUsage(), threadTime()];
    const onConnected = (): void =>
      void process.send?.({ kind: "connected" } satisfies TeamMessage);
    const yieldTurn = share.isSliced ? async () => Number(await ask("yield")) : undefined;
    const result = await workload!.run({ load, server: undefined, team, onConnected, yieldTurn });
    const { user, system } = process.cpuUsage(before);
    const processesCpuSeconds = (user + system) / 1e6;
    const busiestProcess = timeBetween(threadBefore, threadTime());
    response = { kind: "result", result: { ...result, processesCpuSeconds, busiestProcess } };
  } catch (error) {
    if (!(error instanceof BenchError)) throw error;
    response = { kind: "failure", code: error.code, message: error.message };
  }
  process.send?.(response, () => process.disconnect?.());
});

// The bench has ended: no load goes on without it.
process.once("disconnect", () => process.exit());

/** Resolves once every process of the load has come so far. */
async function meet(): Promise<void> {
  await ask("meet");
}

function ask(kind: "meet" | "yield"): Promise<unknown> {
  return new Promise((resolve) => {
    process.once("message", resolve);
    process.send?.({ kind } satisfies TeamMessage);
  });
}
