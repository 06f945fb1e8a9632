import type { Comparison } from "../compare/run-record.ts";
import { formatWhole } from "../report/format.ts";
import type { Paragraph } from "../report/paragraphs.ts";

/** What a report's replay did, and what it can't know; empty if it had none. */
export function replayNotes({ options, runs }: Comparison): Paragraph[] {
  const { history, warmupWrites, compactions, traffic, coverage } = options;
  if (history === undefined) return [];
  const counts = runs
    .flatMap(({ result }) => result.figures.eventsPerChange ?? [])
    .filter(Number.isFinite)
    .map((count) => count.toFixed(2));
  const counted = [...new Set(counts)].join(" or ");
  const warmUp = ` Every server first makes ${formatWhole(warmupWrites)} of them to warm up.`;
  const all: Paragraph[] = [
    ["Writes:", `From the snapshot: ${history}.${warmupWrites === undefined ? "" : warmUp}`],
    [
      "Rule:",
      compactions === undefined
        ? ""
        : `Every server makes the same compactions: ${compactions}. Writes don't wait for them. ` +
          "CPU time, memory and disk are read after the last one has ended.",
    ],
    [
      "Beside:",
      `${traffic}.${counted && ` The measured servers' own count is ${counted} events a change.`}`,
    ],
    ["Covers:", coverage === undefined ? "" : `The replay covers ${coverage}.`],
    [
      "Limits:",
      "A snapshot has no times, so it tells neither your rate nor its bursts. It has no refused " +
        "transactions or guards, and the metrics can't tell a list from a get. So each write is a " +
        "guarded transaction, and each read gets one key.",
    ],
  ];
  return all.filter(([, text]) => text !== "");
}
