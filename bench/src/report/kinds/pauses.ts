import type { Comparison } from "../../compare/run-record.ts";
import { PUT_INTERVAL_MS } from "../../pauses/steady-writer.ts";
import { provenance, ratioNote } from "../conditions.ts";
import { figureLine } from "../figure-cells.ts";
import { escapeHtml, formatFinding, formatWhole, shortName } from "../format.ts";
import { plainTable } from "../html/figure-table.ts";
import type { Kind } from "../kind.ts";
import { markdownRows, roundsText } from "../markdown.ts";
import * as q from "../quantities.ts";
import { runsOf, samplesOf } from "../summary.ts";
import { tableLines, wrap } from "../terminal.ts";

/** The report of `pauses`. */
export const PAUSES: Kind = {
  title: "Kvorum: pauses",
  method: { hasWhiskers: false },
  screen(report, width) {
    const rows = groupsOf(report).flatMap(({ title, rows }) => [
      [title],
      ...rows.map(([name, ...cells]) => [`  ${name}`, ...cells]),
    ]);
    return [
      `${wrap(caption(report), { width })}\n`,
      ...tableLines([["", ...HEAD], ...rows], width),
    ];
  },
  markdown: (report) => [`${caption(report)} ${provenance(report)}`, markdownRows(flat(report))],
  html(report) {
    const content = `<p>${escapeHtml(caption(report))}</p>${plainTable(flat(report))}`;
    return [{ heading: "Results", content }];
  },
};

const HEAD = ["pause", "worst round", "failed puts", "pause to the reference"];
const PAUSE = q.milliseconds("pauseMs");
const FAILED = q.number("failedPuts");

/** For each disruption, a row for each server that went through it. */
function groupsOf(report: Comparison) {
  return report.workloads.map(({ name: workload, title }) => {
    const { cells } = figureLine(report, { workload, label: title, ...PAUSE });
    const rows = cells.flatMap(({ target, text, ratio }) => {
      const runs = runsOf(report, workload, target);
      if (runs.length === 0) return [];
      const worst = PAUSE.format(Math.max(...samplesOf(runs, PAUSE).values()));
      const failed = [...samplesOf(runs, FAILED).values()].reduce((sum, count) => sum + count, 0);
      return [
        [shortName(target), text, worst, formatWhole(failed), ratio ? formatFinding(ratio) : ""],
      ];
    });
    return { title, rows };
  });
}

function flat(report: Comparison): string[][] {
  const rows = groupsOf(report).flatMap(({ title, rows }) =>
    rows.map((cells, i) => [i === 0 ? title : "", ...cells]),
  );
  return [["disruption", "server", ...HEAD], ...rows];
}

function caption(report: Comparison): string {
  const { members, transport, roundTripMs } = report.options;
  const distance = roundTripMs === undefined ? "" : ` and a round trip of ${roundTripMs} ms`;
  const isClean = report.runs.every(({ result }) => Object.keys(result.errors).length === 0);
  return [
    `The longest time without an acknowledged put, with a new put every ${PUT_INTERVAL_MS} ms.`,
    `${members} members, ${transport}${distance}.`,
    `${roundsText(report)}; the failed puts are those of all rounds.`,
    isClean && report.failures.length === 0 && "No acknowledged put was lost.",
    ratioNote(report),
  ]
    .filter(Boolean)
    .join(" ");
}
