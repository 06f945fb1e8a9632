import type { Comparison } from "../../compare/run-record.js";
import { busyMachineNote, moduleNote, roundsRun } from "../conditions.js";
import { escapeHtml, formatList } from "../format.js";
import { renderFaults } from "../table.js";
import type { Part } from "./parts.js";
import { words } from "./words.js";

/** Who is compared, when, on what, and how to read it. */
export function introduction({ kind, ...comparison }: Comparison): string {
  const { targets, startedAt, machine } = comparison;
  const names = targets.map(({ name, version }) =>
    version === undefined || version === "unknown" || name.includes(version)
      ? name
      : `${name} ${version}`,
  );
  const when = `${startedAt.slice(0, 10)} ${startedAt.slice(11, 16)} UTC`;
  const rounds = roundsRun(comparison);
  const whiskers = kind === "engines" ? "" : "; whiskers show the slowest and the fastest";
  const order = kind === "engines" ? ENGINES_ALONE : kind === "kubernetes" ? ALONE : IN_TURNS;
  const medians =
    rounds > 1
      ? `Figures are medians of ${rounds} interleaved rounds${whiskers}. A ratio to the reference ` +
        `is taken within each round; their geometric mean is shown.`
      : `One round, in which ${order}: no figure has been repeated, so read small differences as none.`;
  const warnings = [moduleNote(comparison), busyMachineNote(comparison)]
    .filter((note) => note !== "")
    .map((note) => `<p class="status faults">${escapeHtml(note)}</p>`);
  const where = [machine.processor, machine.memory].filter(Boolean).join(", ");
  return (
    `<p>${escapeHtml(formatList(names))} on one machine (${escapeHtml(where)}), ${escapeHtml(when)}. ` +
    `${kind === "engines" ? NO_SERVER : SHARED}</p><p class="dim">${medians}</p>${warnings.join("")}`
  );
}

const SHARED =
  "Servers, load generator and disk share it, so figures say how the servers compare there and " +
  "nothing about a network.";
const NO_SERVER =
  "No server ran: behind a member's cache and write buffer, engines differ less than here.";
const ENGINES_ALONE = "one engine ran after the other";
const IN_TURNS = "every workload ran on one server after the other";
const ALONE = "one server ran after the other, each from its start to the removal of its data";

/** What went wrong, or that nothing did: never hidden. */
export function faults(comparison: Comparison): string {
  const lines = renderFaults(comparison).map((line) => `<li>${escapeHtml(line)}</li>`);
  if (lines.length === 0) {
    return (
      `<p class="status clean">Every response of every run was checked and correct. An error would be ` +
      `counted and shown here, and is never part of a rate.</p>`
    );
  }
  const many = lines.length === 1 ? "One kind of error" : `${lines.length} kinds of errors`;
  return (
    `<div class="status faults"><strong>${many}.</strong> No rate counts them.` +
    `<ul>${lines.join("")}</ul></div>`
  );
}

/** Machine, load and exact commands. */
export function conditions({ machine, options, command, commit, targets }: Comparison): Part {
  const build = commit === undefined ? {} : { commit };
  const items = Object.entries({ ...build, ...machine, ...options }).map(([name, value]) => {
    const look = String(value).length > 24 ? ` class="wide"` : "";
    const term = `<dt>${escapeHtml(words(name))}</dt>`;
    const text = typeof value === "number" ? value.toLocaleString("en-US") : value;
    return `<div${look}>${term}<dd>${escapeHtml(text)}</dd></div>`;
  });
  const lines = targets.flatMap(({ name, commandLines = [] }) =>
    commandLines.map((line) => `<p class="dim">${escapeHtml(name)}</p>${block(line)}`),
  );
  const repeat = command === undefined ? "" : `<h3>To repeat it</h3>${block(command)}`;
  const started =
    lines.length === 0
      ? ""
      : `<h3>How the servers were started</h3><p class="dim">DIR is a fresh directory, and the ` +
        `ports were free ones. For a cluster, the first member is shown.</p>${lines.join("")}`;
  return {
    heading: "How it was measured",
    content: `<dl>${items.join("")}</dl>${repeat}${started}`,
  };
}

function block(text: string): string {
  return `<pre>${escapeHtml(text)}</pre>`;
}
