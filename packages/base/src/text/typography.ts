/**
 * Word processors, web pages and chats alter the punctuation of a command line, and people paste
 * the result: "--data-dir" as "–data-dir" or "—data-dir", "m1" as “m1”.
 */

const DASHES = /^[-\u2010-\u2015\u2212\uff0d]+(?=[A-Za-z])/;
const QUOTES = "\u2018-\u201f\u00ab\u00bb\u2039\u203a\u2032\u2033";
const QUOTED = new RegExp(`^[${QUOTES}]|[${QUOTES}]$`);

/**
 * Turns "–data-dir" into "--data-dir"; undefined unless the word starts with a typographic dash.
 */
export function withPlainDashes(word: string): string | undefined {
  const [dashes] = DASHES.exec(word) ?? [];
  if (dashes === undefined || /^-+$/.test(dashes)) return undefined;
  return `--${word.slice(dashes.length)}`;
}

/** Whether a value begins or ends with a quotation mark that no shell takes for one. */
export function hasTypographicQuotes(value: string): boolean {
  return QUOTED.test(value);
}
