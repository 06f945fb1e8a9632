import { onTestFinished, vi } from "vitest";
import type { Row } from "../compare/settings.ts";
import { awaitCommits } from "../load/await-commits.ts";
import { primeReads } from "../workloads/kv/fill.ts";
import type { WorkloadContext } from "../workloads/workload.ts";
import * as scripts from "./advice-script.ts";

const OVERWRITES = 200;

/**
 * Until the test ends, `advise` makes few overwrites and does not prime its reads. Both serve only the
 * accuracy of the figures, and no flag shortens them.
 */
export function shortenAdvice(): void {
  const { adviceSetting } = scripts;
  const spy = vi.spyOn(scripts, "adviceSetting").mockImplementation((members, script) => {
    const setting = adviceSetting(members, { ...script, overwrites: OVERWRITES });
    return { ...setting, rows: setting.rows.map(unprimed) };
  });
  onTestFinished(() => spy.mockRestore());
}

function unprimed(row: Row): Row {
  if (row.workload.prepare !== primeReads) return row;
  // Otherwise the write buffer would serve the reads.
  return { ...row, workload: { ...row.workload, prepare: settle } };
}

async function settle({ load }: WorkloadContext): Promise<void> {
  await awaitCommits(load);
}
