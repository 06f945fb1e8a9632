import Table from "cli-table3";

type Rows = readonly (readonly string[])[];

/** A table with borders: the first `names` columns flush left, the others flush right. */
export function bordered([head = [], ...rows]: Rows, names = 1): string {
  const table = new Table({
    head: [...head],
    colAligns: head.map((_, i) => (i < names ? "left" : "right")),
    style: { head: [], border: [], compact: true },
  });
  table.push(...rows.map((cells) => [...cells]));
  return table.toString();
}

/** The same without borders, as lines. */
export function aligned(rows: Rows, names = 1): string[] {
  const widths = rows[0]!.map((_, i) => Math.max(...rows.map((cells) => cells[i]!.length)));
  return rows.map((cells) =>
    cells
      .map((cell, i) => (i < names ? cell.padEnd(widths[i]!) : cell.padStart(widths[i]!)))
      .join("  ")
      .trimEnd(),
  );
}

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
