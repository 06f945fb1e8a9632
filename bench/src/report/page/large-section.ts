import type { Comparison } from "../../compare/run-record.js";
import type { FigureLine } from "../figure-cells.js";
import { escapeHtml, formatRatio } from "../format.js";
import { largeHeading, largeLines } from "../large-lines.js";
import { grade } from "./grade.js";
import type { Part } from "./parts.js";

const LARGE_NOTE =
  "The latencies during defragmentation are those of calls at a steady rate, each counted from its " +
  "intended start.";

const STORE_NOTE =
  "The store holds what an API server keeps: pods, nodes, leases, events and others, most of 1 to 20 " +
  "kB, some of nearly 1 MB. Its changes are those of a running cluster, each an optimistic " +
  "transaction; half of them renew leases. Memory is that of the process without pages of files, " +
  "looked at every 50 ms. Disk is the data directory without the log, against the keys and values " +
  "that are there at that time. Latencies beside a snapshot, those of a compaction a minute, and all " +
  "others at a steady rate are counted from each call's intended start.";

const CLIENT_NOTE =
  "Latencies are those that etcd's own Go client sees, with its work. A processor time is that of the " +
  "server for each call; where watches follow, that of their events is in it.";

const NOTES = { kubernetes: STORE_NOTE, "kubernetes-load": CLIENT_NOTE, large: LARGE_NOTE };

/** The table of a large store, coloured by what is better. */
export function largeSection(comparison: Comparison): Part {
  const { targets } = comparison;
  const head = targets.map(({ name }) => `<th scope="col">${escapeHtml(name)}</th>`).join("");
  const rows = largeLines(comparison).map(row).join("");
  const body = `<thead><tr><th>figure</th>${head}</tr></thead><tbody>${rows}</tbody>`;
  return {
    heading: largeHeading(comparison),
    content:
      `<p class="dim">In small: the ratio to the reference. Green is better than it, strong green ` +
      `twice as good, red worse, no colour within 5 %; of times, memory and disk less is better. ` +
      `${noteOf(comparison)}</p>` +
      `<div class="scroll"><table>${body}</table></div>`,
  };
}

function noteOf({ kind = "large" }: Comparison): string {
  return kind in NOTES ? NOTES[kind as keyof typeof NOTES] : "";
}

function row({ label, cells, isLessBetter }: FigureLine): string {
  const shown = cells.map(({ text, ratio }) => {
    if (ratio === undefined) return `<td>${escapeHtml(text)}</td>`;
    const look = grade(isLessBetter ? 1 / ratio : ratio);
    return `<td class="${look}">${escapeHtml(text)}<small>${formatRatio(ratio)}</small></td>`;
  });
  return `<tr><th scope="row">${escapeHtml(label)}</th>${shown.join("")}</tr>`;
}
