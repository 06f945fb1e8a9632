import type { Comparison } from "../../compare/run-record.js";
import { enginesHeading, labelledLines } from "../../engines/engines-report.js";
import { escapeHtml } from "../format.js";
import { isTableOfFigures } from "../large-lines.js";
import { adviceSections } from "./advice-sections.js";
import { glance } from "./glance.js";
import { growthSections } from "./growth-sections.js";
import { conditions, faults, introduction } from "./introduction.js";
import { figureTable, largeSection } from "./large-section.js";
import { PAGE_STYLE } from "./page-style.js";
import { familiesOf, type Part } from "./parts.js";
import { seriesClasses } from "./series.js";
import { anchorOf } from "./words.js";
import { workloadSection } from "./workload-section.js";

const TITLES = {
  compare: "Kvorum: engines side by side",
  advise: "Kvorum: which engine to take",
  engines: "Kvorum: the engines alone",
  growth: "Kvorum: growth",
  large: "Kvorum: a large store",
  kubernetes: "Kvorum: a store of Kubernetes' objects",
  "kubernetes-load": "Kvorum: the load of Kubernetes, through etcd's Go client",
} as const;

/** A report as one page that needs nothing else: style and plots stand in it. */
export function renderHtml(comparison: Comparison): string {
  const title = TITLES[comparison.kind ?? "compare"];
  const parts = [...partsOf(comparison), conditions(comparison)];
  const links = parts.map(
    ({ heading }) => `<a href="#${anchorOf(heading)}">${escapeHtml(heading)}</a>`,
  );
  const bodies = parts.map(
    ({ heading, content }) => `<h2 id="${anchorOf(heading)}">${escapeHtml(heading)}</h2>${content}`,
  );
  return [
    `<!doctype html><html lang="en"><head><meta charset="utf-8">`,
    `<meta name="viewport" content="width=device-width, initial-scale=1">`,
    `<title>${title}</title><style>${PAGE_STYLE}</style></head><body>`,
    `<header><h1>${title}</h1>${introduction(comparison)}</header>`,
    faults(comparison),
    `<nav>${links.join("")}</nav><main>`,
    ...bodies,
    `</main></body></html>\n`,
  ].join("");
}

function partsOf(comparison: Comparison): Part[] {
  const classes = seriesClasses(comparison);
  const kind = comparison.kind ?? "compare";
  if (kind === "growth") return growthSections(comparison, classes);
  if (kind === "engines") {
    const table = figureTable(comparison, labelledLines(comparison));
    const content = `<p>${escapeHtml(enginesHeading(comparison))}</p>${table}`;
    return [{ heading: "Results", content }];
  }
  const sections = familiesOf(comparison).map(({ heading, workloads }) => ({
    heading,
    content: workloads.map((one) => workloadSection(comparison, one, classes)).join(""),
  }));
  if (kind === "advise") return [...adviceSections(comparison), ...sections];
  const first = isTableOfFigures(comparison) ? largeSection(comparison) : glance(comparison);
  return [first, ...sections];
}
