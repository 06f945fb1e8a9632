type Rows = readonly (readonly string[])[];

/** Lines are no longer than this, however wide the terminal is. */
const COLUMNS_MAX = 100;

/**
 * A table whose first column is flush left, and the others flush right. Columns that don't fit go
 * into a further table below, since wrapped lines can't be read. A row of one cell is a heading.
 */
export function tableLines(rows: Rows, width = COLUMNS_MAX): string[] {
  const columns = rows[0]!.length;
  for (let count = columns; ; count--) {
    const lines = aligned(rows, count);
    if (count > 2 && lines[0]!.length > Math.min(width, COLUMNS_MAX)) continue;
    const block = lines.map((line) => line.trimEnd());
    if (count === columns) return block;
    const rest = rows.map((cells) => [cells[0]!, ...cells.slice(count)]);
    return [...block, "", ...tableLines(rest, width)];
  }
}

function aligned(rows: Rows, count: number): string[] {
  const full = rows.filter((cells) => cells.length > 1);
  const widths = rows[0]!.map((_, i) => Math.max(...full.map((cells) => cells[i]!.length)));
  return rows.map((cells) =>
    cells
      .slice(0, count)
      .map((cell, i) => (i === 0 ? cell.padEnd(widths[i]!) : cell.padStart(widths[i]!)))
      .join("  "),
  );
}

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
