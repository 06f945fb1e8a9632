import { CtlError } from "./ctl-error.ts";

/** Lines of standard input hold one character a byte, so that they may hold any bytes. */

/** The line as people read it, for messages. */
export function readable(line: string): string {
  return Buffer.from(line, "latin1").toString("utf8");
}

const QUOTED = /"(?:[^"\\]|\\.)*"|'[^']*'/g;
/** A word such as “a”, which is more likely a quoted a than a text in quotation marks. */
const ENCLOSED = /(?:^|\s)[\u2018-\u201f]\S*[\u2018-\u201f](?:\s|$)/;

/**
 * Typographic quotation marks don't group words, so `del “my key”` would delete a range.
 * @throws CtlError "invalidInput" if the line uses them to quote, outside plain ones
 */
export function refusePastedQuotes(line: string): void {
  const text = readable(line);
  // This test comes first, since QUOTED takes quadratic time if a quotation is never closed.
  if (!/[\u2018-\u201f]/.test(text)) return;
  const unquoted = text.replaceAll(QUOTED, " _");
  if (!ENCLOSED.test(unquoted) && !splitsPastedQuotation(unquoted.split(/\s+/))) return;
  const remedy = "write plain ones, or put plain ones around them";
  throw new CtlError("invalidInput", `typographic quotation marks in ${text}: ${remedy}`);
}

/** Whether a typographic quotation opens in one word and is left to a later one to close. */
export function splitsPastedQuotation(words: readonly string[]): boolean {
  return words.slice(0, -1).some(leavesQuoteOpen);
}

/** A single mark within a word may be an apostrophe, so only one at the end closes. */
function leavesQuoteOpen(word: string): boolean {
  const doubles = word.match(/[\u201c-\u201f]/g)?.length ?? 0;
  return doubles % 2 === 1 || (/[\u2018\u201a\u201b]/.test(word) && !/.[\u2018\u2019]$/.test(word));
}
