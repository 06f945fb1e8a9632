import { adviceMarkdown } from "../advise/advice-markdown.js";
import type { Comparison } from "../compare/run-record.js";
import { enginesHeading, labelledLines } from "../engines/engines-report.js";
import {
  busyMachineNote,
  isOpenLoop,
  moduleNote,
  provenance,
  ratioNote,
  roundsRun,
} from "./conditions.js";
import { type Figure, type FigureLine, figureLine } from "./figure-cells.js";
import { formatPercent, shortName } from "./format.js";
import { joinReports } from "./join-reports.js";
import { largeLines } from "./large-lines.js";
import { markdownTable } from "./markdown-table.js";
import { LATENCIES, ONE_MEMBER, THREE_MEMBERS } from "./readme-figures.js";
import { summarize } from "./summary.js";
import { renderFaults } from "./table.js";

/**
 * The part of the README that shows what reports measured; Markdown, made from nothing else.
 * Reports of the same measurement become one table.
 */
export function readmeText(reports: readonly Comparison[]): string {
  return joinReports(reports).flatMap(sectionsOf).join("\n\n");
}

function sectionsOf(report: Comparison): string[] {
  if (report.kind === "advise") return [...adviceMarkdown(report), ...faultText(report)];
  if (report.kind === "engines") return enginesText(report);
  if (report.kind === "large") return largeText(report);
  if (report.kind === "kubernetes") return storeText(report);
  if (report.kind === "kubernetes-load") return clientText(report);
  if (isOpenLoop(report)) return latencyText(report);
  const sections: string[] = [];
  if (has(report, ONE_MEMBER)) {
    const opening = `Requests (or events) a second of one member${reading(report)}`;
    sections.push(opening, ...tableText(report, ONE_MEMBER));
  }
  if (has(report, THREE_MEMBERS)) {
    const opening = `Three members on that machine, all beside the load generator${reading(report)}`;
    sections.push(opening, ...tableText(report, THREE_MEMBERS));
  }
  return [...sections, ...faultText(report)];
}

function latencyText(report: Comparison): string[] {
  const rate = Number(/[\d.]+/.exec(String(report.options.loop))).toLocaleString("en-US");
  const opening = `Latency at ${rate} requests a second, in an open loop${reading(report)}`;
  return [opening, ...tableText(report, LATENCIES), ...faultText(report)];
}

/** What the figures are, and how they came about. */
function reading(report: Comparison): string {
  const { options } = report;
  return (
    `. ${rounds(report)}, ${options.secondsPerRun} s each; ${load(options)}. ` +
    `${ratioNote(report)} ${provenance(report)}`
  );
}

function rounds(report: Comparison): string {
  const count = roundsRun(report);
  const runs = Number(report.options.runs ?? 1);
  if (count === 1) return "One round";
  return `Medians of ${count} interleaved rounds${runs === 1 ? "" : ` in ${runs} runs`}`;
}

function load(options: Comparison["options"]): string {
  const keys = Number(options.keys).toLocaleString("en-US");
  const tls = options.transport === "TLS" ? "TLS, " : "";
  const { keyBytes, valueBytes, connections, streamsPerConnection } = options;
  return (
    `${tls}${keyBytes}-byte keys, ${valueBytes}-byte values, ${keys} keys, ` +
    `${connections} connections with ${streamsPerConnection} streams each`
  );
}

function has(report: Comparison, figures: readonly Figure[]): boolean {
  return report.runs.some((run) => figures.some(({ workload }) => workload === run.workload));
}

function tableText(report: Comparison, figures: readonly Figure[]): string[] {
  const lines = figures
    .map((figure) => figureLine(report, { ...figure, label: withHitRatio(report, figure) }))
    .filter(({ cells }) => cells.some(({ text }) => text !== "-"));
  return [markdownTable(report, "work", lines), ...behindText(lines)];
}

/** The label of a rate, with the engines' cache hit ratios where they were measured. */
function withHitRatio(report: Comparison, { label, workload, isLessBetter }: Figure): string {
  const ratios = report.targets.flatMap(
    ({ name }) => summarize(report, workload, name)?.figures.cacheHitRatio ?? [],
  );
  if (ratios.length === 0 || isLessBetter !== false) return label;
  const bounds = new Set([Math.min(...ratios), Math.max(...ratios)].map(formatPercent));
  return `${label} (${[...bounds].join(" to ")} cache hits)`;
}

function enginesText(report: Comparison): string[] {
  const opening = `**${enginesHeading(report)}** ${ratioNote(report)} ${provenance(report)}`;
  return [opening, markdownTable(report, "figure", labelledLines(report)), ...faultText(report)];
}

function largeText(report: Comparison): string[] {
  const keys = Number(report.options.keys).toLocaleString("en-US");
  const { valueBytes, secondsPerRun } = report.options;
  const lines = largeLines(report);
  const opening =
    `A store of ${keys} keys with ${valueBytes}-byte values, on the same machine. ` +
    `${rounds(report)}; puts ran for ${secondsPerRun} s without and ${secondsPerRun} s with ` +
    `compactions one after the other, or defragmentations half of the time. The latencies of the ` +
    `last lines are those of calls at a steady rate. ${ratioNote(report)}`;
  return [
    opening,
    markdownTable(report, "figure", lines),
    ...behindText(lines),
    ...faultText(report),
  ];
}

function storeText(report: Comparison): string[] {
  const lines = largeLines(report);
  const opening = `${report.options.data}, one server at a time. ${ratioNote(report)} ${provenance(report)}`;
  return [
    opening,
    markdownTable(report, "figure", lines),
    ...behindText(lines),
    ...faultText(report),
  ];
}

/** What etcd's own Go client sees, in short: the terminal and the page have every figure. */
function clientText(report: Comparison): string[] {
  const { options } = report;
  const lines = largeLines(report).filter(({ label }) => CLIENT_HEADLINES.test(label));
  const opening =
    `The load of Kubernetes through etcd's own Go client: ${options.data}. ${rounds(report)}. ` +
    `The last lines are those of ${Number(options.ratePerSecond).toLocaleString("en-US")} calls a ` +
    `second for every server. ${ratioNote(report)} ${provenance(report)}`;
  return [
    opening,
    markdownTable(report, "figure", lines),
    ...behindText(lines),
    ...faultText(report),
  ];
}

const CLIENT_HEADLINES =
  /^(create|update|update-watched|list|get): (rate|processor)|(event|list-stream): rate|^steady: [^:]*$/;

/** Sentences that say where the reference is clearly ahead of every engine, and where of some. */
function behindText(lines: readonly FigureLine[]): string[] {
  const reference = lines[0]?.cells.find(({ isReference }) => isReference)?.target;
  const all: string[] = [];
  const some: string[] = [];
  for (const { label, cells } of lines) {
    const held = cells.filter(({ ratio }) => ratio !== undefined);
    const behind = held.filter(({ verdict }) => verdict === "worse");
    if (behind.length === 0) continue;
    if (behind.length === held.length) all.push(label);
    else some.push(`${label} (${behind.map(({ target }) => shortName(target)).join(", ")})`);
  }
  const sentences = [
    all.length === 0 ? "" : `${reference} is ahead of every engine in: ${all.join("; ")}.`,
    some.length === 0 ? "" : `${reference} is ahead of some engines in: ${some.join("; ")}.`,
  ].filter((sentence) => sentence !== "");
  return sentences.length === 0 ? [] : [sentences.join(" ")];
}

/** What went wrong is said beside the figures, too. */
function faultText(report: Comparison): string[] {
  const lines = renderFaults(report);
  const errors = `Errors in this run, which no rate counts: ${lines.map(oneLine).join("; ")}.`;
  const notes = [moduleNote(report), busyMachineNote(report), lines.length === 0 ? "" : errors];
  return notes.filter((text) => text !== "");
}

/** Characters of one fault: a server's last words may be a page. */
const FAULT_CHARS_MAX = 200;

/** Without the paths of the machine, which say nothing to a reader. */
function oneLine(text: string): string {
  const line = text
    .replace(/\s+/g, " ")
    .replace(/\|/g, "/")
    .replace(/(?<=[\s"(])\/\S+/g, "a file");
  return line.length > FAULT_CHARS_MAX ? `${line.slice(0, FAULT_CHARS_MAX)}...` : line;
}
