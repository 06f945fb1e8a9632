// Where work waits: queues, throttled jobs and memory budgets.
import { queueTotals, throttledMs } from "@kvorum/base";
import type { MetricFamily, MetricType } from "./metric-family.ts";

export interface BudgetUse {
  readonly name: string;
  readonly usedBytes: number;
  readonly limitBytes: number;
}

type Values = readonly (readonly [name: string, value: number])[];

/** The queues and jobs are those of the whole process; the budgets are this member's. */
export function resourceFamilies(budgets: () => readonly BudgetUse[]): readonly MetricFamily[] {
  const queues = Object.entries(queueTotals);
  const lengths = (): Values => queues.map(([name, { length }]) => [name, length]);
  const waits = (): Values => queues.map(([name, { waitedMs }]) => [name, waitedMs / 1000]);
  // The verification runs in an engine's thread, and counts there.
  const sleeps = (): Values =>
    Object.entries(throttledMs)
      .filter(([name]) => name !== "verification")
      .map(([name, ms]) => [name, ms / 1000]);
  const limits = (): Values => budgets().map(({ name, limitBytes }) => [name, limitBytes]);
  const uses = (): Values => budgets().map(({ name, usedBytes }) => [name, usedBytes]);
  // biome-ignore format: a table reads best as rows.
  const rows: readonly (readonly [string, MetricType, string, () => Values, string])[] = [
    ["kvorum_queue_length", "gauge", "queue", lengths, "Requests waiting in an admission queue."],
    ["kvorum_queue_wait_seconds_total", "counter", "queue", waits, "Total time that requests have waited in an admission queue."],
    ["kvorum_throttled_seconds_total", "counter", "work", sleeps, "Total time that a kind of work has slept or waited under backpressure."],
    ["kvorum_memory_budget_bytes", "gauge", "budget", limits, "Size of a memory budget."],
    ["kvorum_memory_budget_used_bytes", "gauge", "budget", uses, "Bytes of a memory budget that are in use."],
  ];
  return rows.map(([name, type, label, read, help]) => ({
    name,
    help,
    type,
    samples: () => read().map(([of, value]) => ({ labels: { [label]: of }, value })),
  }));
}
