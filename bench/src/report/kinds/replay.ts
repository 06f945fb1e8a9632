import { gainText } from "../../advise/gain-text.ts";
import { type Comparison, isEtcd } from "../../compare/run-record.ts";
import { replayNotes } from "../../replay/replay-notes.ts";
import { hasFaults, provenance, ratioNote } from "../conditions.ts";
import { figureLine, figuresOf, hasValues } from "../figure-cells.ts";
import { figureScreen, withDetails } from "../figure-screen.ts";
import { formatNumber, formatWhole } from "../format.ts";
import { figureTable } from "../html/figure-table.ts";
import { workloadSections } from "../html/workload-section.ts";
import type { Kind } from "../kind.ts";
import { behindText, markdownTable, roundsText } from "../markdown.ts";
import {
  type Paragraph,
  paragraphsAsHtml,
  paragraphsAsMarkdown,
  paragraphsOnScreen,
} from "../paragraphs.ts";
import * as q from "../quantities.ts";
import { wrap } from "../terminal.ts";

/** The report of `replay`. */
export const REPLAY: Kind = {
  title: "Kvorum: a history replayed",
  criteria: () => ({
    name: "write rate",
    speed: figuresOf([["replay", "the replay at full speed", q.RATE]]),
    costs: {
      "CPU time": figuresOf([["replay", "", q.CPU]]),
      memory: figuresOf([["replay", "", q.PEAK_MEMORY]]),
      disk: figuresOf([["replay", "", q.STORE]]),
    },
  }),
  screen: (report, width) => [
    `${wrap(`${heading(report)}.`, { width })}\n`,
    `${figureScreen(report, linesOf(report), { width })}\n`,
    ...paragraphsOnScreen(textOf(report), width),
  ],
  markdown: (report) => [
    `**${heading(report)}.** ${roundsText(report)}. ${ratioNote(report)} ${provenance(report)}`,
    markdownTable(report, withDetails(linesOf(report), " ")),
    ...behindText(withDetails(linesOf(report), " ")),
  ],
  fullTable: (report) =>
    [
      `**${heading(report)}.** ${ratioNote(report)}`,
      markdownTable(report, withDetails(linesOf(report), " ")),
      paragraphsAsMarkdown(textOf(report)),
    ].join("\n\n"),
  html(report) {
    const content =
      figureTable(report, withDetails(linesOf(report), " ")) + paragraphsAsHtml(textOf(report));
    return [{ heading: heading(report), content }, ...workloadSections(report)];
  },
  chart: {
    title: "A cluster's history, replayed at full speed",
    figures: figuresOf([
      ["replay", "write rate", q.RATE],
      ["replay", "CPU per write", q.CPU],
      ["replay", "peak memory", q.PEAK_MEMORY],
    ]),
  },
};

function heading({ options: { data, members, transport } }: Comparison): string {
  const tls = transport === "TLS" ? " with TLS" : "";
  if (members === 1) return `${data}; one member${tls}`;
  return `${data}; ${members} members${tls}. CPU time and disk are sums, memory is the largest member's`;
}

const FULL_SPEED = figuresOf([
  ["replay", "write rate", q.RATE],
  ["replay", "CPU per write", q.CPU],
  ["replay", "p99 of writes", q.P99],
  ["replay", "peak memory", q.PEAK_MEMORY],
  ["replay", "disk", q.STORE],
]);
const JUST_STARTED = "just after the start";
const FIRST_WRITES = figuresOf([
  ["replay-first", "write rate", q.RATE],
  ["replay-first", "CPU per write", q.CPU],
  ["replay-first", "p99 of writes", q.P99],
]);
const FIXED_RATE = figuresOf([
  ["replay-steady", "CPU per write", q.CPU],
  ["replay-steady", "p99 of writes", q.P99],
  ["replay-steady", "p99 of reads", q.furtherP99("readP99Us")],
  ["replay-steady", "memory", q.PEAK_MEMORY],
]);
const AFTERWARDS = figuresOf([
  ["replay-list", "time of a list", q.milliseconds("listMs")],
  ["replay-list", "CPU per listed key", q.CPU],
  ["replay-restart", "time of a restart", q.milliseconds("readyMs")],
]);

function linesOf(report: Comparison) {
  const rate = `at ${formatNumber(Number(report.options.steadyRate))} writes/s`;
  const listed = report.runs.find((run) => run.workload === "replay-list")?.result.figures;
  const details: Record<string, string> = {
    replay: "at full speed",
    "replay-first": JUST_STARTED,
    "replay-steady": rate,
    "replay-list": `of ${formatWhole(listed?.listedKeys)} keys`,
    "replay-restart": "to the first read",
  };
  return [...FULL_SPEED, ...FIRST_WRITES, ...FIXED_RATE, ...AFTERWARDS]
    .map((figure) => ({ ...figureLine(report, figure), detail: details[figure.workload]! }))
    .filter(hasValues);
}

function textOf(report: Comparison): Paragraph[] {
  const clean = report.targets.filter(({ name }) => !hasFaults(report, name));
  const etcd = clean.find(isEtcd)?.name;
  const engines = etcd === undefined ? [] : clean.filter((target) => !isEtcd(target));
  const others = [{ ...FULL_SPEED[0]!, label: "the highest write rate" }, FULL_SPEED.at(-1)!];
  const all = [
    ...FIXED_RATE,
    ...AFTERWARDS,
    ...FULL_SPEED.map((figure) => ({ ...figure, label: `${figure.label} at full speed` })),
    ...FIRST_WRITES.map((figure) => ({ ...figure, label: `${figure.label} ${JUST_STARTED}` })),
  ];
  const gains = engines.map(
    ({ name }): Paragraph => [
      "Gain:",
      gainText(report, { engine: name, etcd: etcd! }, { atLoad: FIXED_RATE, others, all }),
    ],
  );
  return [...gains, ...replayNotes(report)];
}
