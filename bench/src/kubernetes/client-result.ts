import { type LoadResult, resultOf, sumOfErrors } from "../load/load-result.ts";
import { SLICE_MS } from "../load/session.ts";
import { Tally } from "../load/tally.ts";
import type { ClientReport } from "./client-process.ts";

/** These are timed like calls, but ask nothing of the server. */
const NO_CALLS: readonly string[] = ["event", "client delay"];

/** What the Go program has seen of a phase, as every load reports it. */
export function clientResult(
  report: ClientReport,
  phase: Record<"calls" | "parts", readonly string[]>,
): LoadResult {
  const kinds = Object.entries(report.calls);
  const calls = kinds.filter(([kind]) => !NO_CALLS.includes(kind));
  const total = calls.reduce((sum, [, { samples }]) => sum + samples.length / 2, 0);
  const parts = phase.parts.map((kind) => [kind, ofKind(report, kind)] as const);
  return {
    ...ofKinds(report, phase.calls),
    total,
    figures: report.figures,
    processesCpuSeconds: report.clientCpuSeconds,
    // All there were: a kind without a row of its own has errors, too.
    errors: sumOfErrors(...kinds.map(([, { errors }]) => errors)),
    ...(parts.length > 0 && { parts: Object.fromEntries(parts) }),
  };
}

function ofKind(report: ClientReport, kind: string): LoadResult {
  const result = ofKinds(report, [kind]);
  const { count = 0, seconds = 0 } = report.calls[kind] ?? {};
  if (count === 0) return result;
  return { ...result, unit: "events", count, seconds, ratePerSecond: count / seconds };
}

function ofKinds({ calls, seconds }: ClientReport, kinds: readonly string[]): LoadResult {
  const tally = new Tally(SLICE_MS);
  tally.measure(0, Number.POSITIVE_INFINITY);
  const ended: (readonly [endMs: number, latencyMs: number])[] = [];
  for (const { samples } of kinds.flatMap((kind) => calls[kind] ?? [])) {
    for (let i = 0; i < samples.length; i += 2) {
      ended.push([samples[i]! / 1000, samples[i + 1]! / 1000]);
    }
  }
  ended.sort(([a], [b]) => a - b);
  for (const [endMs, latencyMs] of ended) tally.success(endMs - latencyMs, endMs);
  return resultOf(tally, { seconds, untilMs: seconds * 1000 });
}
