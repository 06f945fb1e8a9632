import type { Comparison } from "../compare/run-record.js";
import type { Paragraph } from "../report/paragraphs.js";

/** What a report's replay did, and what it can't know; empty if it had none. */
export function replayNotes({ options }: Comparison): Paragraph[] {
  if (options.history === undefined) return [];
  const compactions: Paragraph = [
    "Rule:",
    `Every server makes the same compactions: ${options.compactions}. Writes don't wait for them. ` +
      "CPU time, memory and disk are read after the last one has ended.",
  ];
  return [
    ["Writes:", `From the snapshot: ${options.history}.`],
    // The report of an earlier release waited for its compactions.
    ...(options.compactions === undefined ? [] : [compactions]),
    ["Beside:", `${options.traffic}.`],
    [
      "Limits:",
      "A snapshot has no times, so it tells neither your rate nor its bursts. It has no refused " +
        "transactions, guards or lease renewals, and the metrics can't tell a list from a get. " +
        "So each write is a guarded transaction, and each read gets one key.",
    ],
  ];
}
