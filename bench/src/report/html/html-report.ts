import type { Comparison } from "../../compare/run-record.js";
import { baselineTable } from "../baseline.js";
import { escapeHtml } from "../format.js";
import type { Kind } from "../kind.js";
import { plainTable } from "./figure-table.js";
import { conditions, faults, introduction } from "./introduction.js";
import type { Part } from "./parts.js";
import { STYLE } from "./style.js";
import { anchorOf } from "./words.js";

/** A whole HTML document, with its style and plots inline. */
export function htmlReport(comparison: Comparison, { title, html, method }: Kind): string {
  const parts = [...sinceBaseline(comparison), ...html(comparison), conditions(comparison)];
  const links = parts.map(
    ({ heading }) => `<a href="#${anchorOf(heading)}">${escapeHtml(heading)}</a>`,
  );
  const bodies = parts.map(
    ({ heading, content }) => `<h2 id="${anchorOf(heading)}">${escapeHtml(heading)}</h2>${content}`,
  );
  return [
    `<!doctype html><html lang="en"><head><meta charset="utf-8">`,
    `<meta name="viewport" content="width=device-width, initial-scale=1">`,
    `<title>${title}</title><style>${STYLE}</style></head><body>`,
    `<header><h1>${title}</h1>${introduction(comparison, method)}</header>`,
    faults(comparison),
    `<nav>${links.join("")}</nav><main>`,
    ...bodies,
    `</main></body></html>\n`,
  ].join("");
}

function sinceBaseline({ baseline }: Comparison): Part[] {
  if (baseline === undefined) return [];
  const { text, rows } = baselineTable(baseline);
  const content = `<p class="dim">${escapeHtml(text)}</p>${plainTable(rows)}`;
  return [{ heading: "Since the baseline", content }];
}
