import type { Comparison } from "../../compare/run-record.ts";
import { faultsOf, isRunning, nameWithVersion, roundsRun, warningsOf } from "../conditions.ts";
import { escapeHtml, formatList } from "../format.ts";
import type { Method } from "../kind.ts";
import type { Part } from "./parts.ts";
import { words } from "./words.ts";

/** Who is compared, when, on what, and how to read it. */
export function introduction(comparison: Comparison, method: Partial<Method> = {}): string {
  const { setup, order, hasWhiskers } = {
    ...IN_TURNS,
    ...method,
    ...(isRunning(comparison) && RUNNING),
  };
  const { targets, startedAt, machine } = comparison;
  const names = targets.map(nameWithVersion);
  const when = `${startedAt.slice(0, 10)} ${startedAt.slice(11, 16)} UTC`;
  const rounds = roundsRun(comparison);
  const whiskers = hasWhiskers
    ? "; the whiskers of a workload show the slowest and the fastest"
    : "";
  const medians =
    rounds > 1
      ? `Figures are medians of ${rounds} interleaved rounds${whiskers}. A ratio to the reference ` +
        `is taken within each round; their geometric mean is shown.`
      : `One round, in which ${order}: no figure has been repeated, so read small differences as none.`;
  const warnings = warningsOf(comparison).map(
    (note) => `<p class="status faults">${escapeHtml(note)}</p>`,
  );
  const where = [machine.processor, machine.memory].filter(Boolean).join(", ");
  const place = isRunning(comparison) ? "under the load of one machine" : "on one machine";
  return (
    `<p>${escapeHtml(formatList(names))} ${place} (${escapeHtml(where)}), ${escapeHtml(when)}. ` +
    `${setup}</p><p class="dim">${medians}</p>${warnings.join("")}`
  );
}

const IN_TURNS: Method = {
  setup:
    "Servers, load generator and disk share it, so figures say how the servers compare there and " +
    "nothing about a network.",
  order: "every workload ran on one server after the other",
  hasWhiskers: true,
};

const RUNNING = { setup: "The servers ran already, and figures include the network to them." };

/** What went wrong, or that nothing did: never hidden. */
export function faults(comparison: Comparison): string {
  const lines = faultsOf(comparison).map((line) => `<li>${escapeHtml(line)}</li>`);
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
