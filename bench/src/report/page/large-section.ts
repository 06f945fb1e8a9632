import type { Comparison } from "../../compare/run-record.js";
import { ratioNote } from "../conditions.js";
import type { FigureLine } from "../figure-cells.js";
import { escapeHtml } from "../format.js";
import { largeHeading, largeLines } from "../large-lines.js";
import { columnHead, MARKS_NOTE, markedCell } from "./marks.js";
import type { Part } from "./parts.js";

const LARGE_NOTE =
  "The latencies during defragmentation are those of calls at a steady rate, each counted from its " +
  "intended start.";

const STORE_NOTE =
  "The store holds what an API server keeps: pods, nodes, leases, events and others, most of 1 to 20 " +
  "kB, some of nearly 1 MB. Its changes are those of a running cluster, each an optimistic " +
  "transaction; half of them renew leases. Memory is that of the process without pages of files, " +
  "sampled every 50 ms. Disk is the data directory without the WAL, against the keys and values " +
  "that are there at that time. Latencies beside a snapshot, those of a compaction a minute, and all " +
  "others at a steady rate are counted from each call's intended start.";

const CLIENT_NOTE =
  "Latencies are those that etcd's own Go client sees, with its work. CPU time is the server's " +
  "per call, and includes the events of any watches.";

const NOTES = { kubernetes: STORE_NOTE, "kubernetes-load": CLIENT_NOTE, large: LARGE_NOTE };

/** The table of a large store. */
export function largeSection(comparison: Comparison): Part {
  const { kind = "large" } = comparison;
  const note = kind in NOTES ? NOTES[kind as keyof typeof NOTES] : "";
  return {
    heading: largeHeading(comparison),
    content: figureTable(comparison, largeLines(comparison), note),
  };
}

/** A row a figure, a column a server, under a note that says how to read it. */
export function figureTable(
  comparison: Comparison,
  lines: readonly FigureLine[],
  note = "",
): string {
  const { targets } = comparison;
  const head = targets.map(columnHead).join("");
  const rows = lines.map((line) => {
    const cells = line.cells.map((cell) => markedCell(line, cell)).join("");
    return `<tr><th scope="row">${escapeHtml(line.label)}</th>${cells}</tr>`;
  });
  const body = `<thead><tr><th>figure</th>${head}</tr></thead><tbody>${rows.join("")}</tbody>`;
  return (
    `<p class="dim">${escapeHtml(ratioNote(comparison))} For times, memory and disk, less is ` +
    `better. ${MARKS_NOTE} ${note}</p><div class="scroll"><table>${body}</table></div>`
  );
}
