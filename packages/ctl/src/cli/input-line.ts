import { CtlError } from "./ctl-error.js";

/** Lines of standard input hold one character a byte, so that they may hold any bytes. */

/** The line as people read it, for messages. */
export function readable(line: string): string {
  return Buffer.from(line, "latin1").toString("utf8");
}

const QUOTED = /"(?:[^"\\]|\\.)*"|'[^']*'/g;
const TYPOGRAPHIC = /[\u201c-\u201f]|(?:^|[\s(])[\u2018\u201a\u201b]/;

/**
 * Refuses typographic quotation marks, as pasted from a web page or a word processor: they don't
 * group words and would become part of them. They are allowed inside plain quotes.
 * @throws CtlError "invalidInput"
 */
export function refusePastedQuotes(line: string): void {
  const text = readable(line);
  // First, since QUOTED takes quadratic time where a quotation is never closed.
  if (!/[\u2018-\u201f]/.test(text)) return;
  if (!TYPOGRAPHIC.test(text.replaceAll(QUOTED, ""))) return;
  const remedy = "write plain ones, or put plain ones around them";
  throw new CtlError("invalidInput", `typographic quotation marks in ${text}: ${remedy}`);
}
