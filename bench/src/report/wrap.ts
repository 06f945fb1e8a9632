/** Prose reads badly in longer lines, however wide the terminal is. */
const COLUMNS_MAX = 100;

/** Breaks a paragraph between words; `lead` begins the first line and indents the others. */
export function wrap(text: string, { lead = "", width = COLUMNS_MAX } = {}): string {
  const columns = Math.min(width, COLUMNS_MAX) - lead.length;
  const lines: string[] = [];
  // A number stays with its percent sign.
  for (const word of text.split(/ (?!%)/)) {
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + word.length > columns) lines.push(word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lead + lines.join(`\n${" ".repeat(lead.length)}`);
}
