import { escapeHtml } from "./format.ts";
import { wrap } from "./terminal.ts";

/** A paragraph with the word that leads it. The text of "Flag:" is there to be pasted. */
export type Paragraph = readonly [lead: string, text: string];

export function paragraphsOnScreen(all: readonly Paragraph[], width: number | undefined): string[] {
  return all.map(([lead, text]) =>
    lead === "Flag:" ? lead.padEnd(8) + text : wrap(text, { lead: lead.padEnd(8), width }),
  );
}

export function paragraphsAsMarkdown(all: readonly Paragraph[]): string {
  return all
    .map(([lead, text]) => `- ${lead} ${lead === "Flag:" ? `\`${text}\`` : text}`)
    .join("\n");
}

export function paragraphsAsHtml(all: readonly Paragraph[]): string {
  return all.map(([lead, text]) => `<p><strong>${lead}</strong> ${escapeHtml(text)}</p>`).join("");
}
