import { CtlError } from "./ctl-error.js";

/** Lines of standard input hold one character a byte, so that they may hold any bytes. */

/** The line as people read it, for messages. */
export function readable(line: string): string {
  return Buffer.from(line, "latin1").toString("utf8");
}

const QUOTED = /"(?:[^"\\]|\\.)*"|'[^']*'/g;
const TYPOGRAPHIC = /[\u201c-\u201f]|(?:^|[\s(])[\u2018\u201a\u201b]/;
/** A word such as “a”, which is more likely a quoted a than a text in quotation marks. */
const ENCLOSED = /(?:^|\s)[\u2018-\u201f]\S*[\u2018-\u201f](?:\s|$)/;

/**
 * Looks for typographic quotation marks outside plain ones, as pasted from a web page or a word
 * processor. They don't group words, and become part of them.
 * @returns a warning if there are any within a word
 * @throws CtlError "invalidInput" if they were meant to quote
 */
export function checkPastedQuotes(line: string): string | undefined {
  const text = readable(line);
  // First, since QUOTED takes quadratic time where a quotation is never closed.
  if (!/[\u2018-\u201f]/.test(text)) return undefined;
  const unquoted = text.replaceAll(QUOTED, " _");
  if (!TYPOGRAPHIC.test(unquoted)) return undefined;
  const remedy = "write plain ones, or put plain ones around them";
  const problem = `typographic quotation marks in ${text}: ${remedy}`;
  if (ENCLOSED.test(unquoted) || splitsPastedQuotation(unquoted.split(/\s+/))) {
    throw new CtlError("invalidInput", problem);
  }
  return problem;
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
