import type { Comparison } from "../compare/run-record.ts";
import type { Figure } from "./figure-cells.ts";
import type { Part } from "./html/parts.ts";
import type { Criteria } from "./ranking.ts";

/** How one kind of report is shown. Warnings and errors are added for every kind alike. */
export interface Kind {
  /** The HTML report's title. */
  readonly title: string;
  /** What the ranking at the top of the report goes by. Without it there is none. */
  criteria?(report: Comparison): Criteria;
  /** Paragraphs for a terminal. @param width characters of a line, where that is known */
  screen(report: Comparison, width: number | undefined): string[];
  /**
   * Paragraphs for a Markdown page.
   * @param above the report before it on that page, whose conditions it need not repeat
   */
  markdown(report: Comparison, above?: Comparison): string[];
  /** All figures as a Markdown table, where `markdown` selects some for the manual. */
  fullTable?(report: Comparison): string;
  html(report: Comparison): Part[];
  /** Replaces what the HTML report's introduction says of servers that take turns. */
  readonly method?: Partial<Method>;
  /** Its panel in what `--chart` draws. */
  readonly chart?: { readonly title: string; readonly figures: readonly Figure[] };
}

export interface Method {
  /** What shared the machine, as a sentence. */
  readonly setup: string;
  /** What followed what within a round. */
  readonly order: string;
  readonly hasWhiskers: boolean;
}
