/** Edits between a mistyped name and the one that was meant; cobra's SuggestionsMinimumDistance. */
const EDITS_MAX = 2;

/** Suggests names for a mistyped `word`: those within a few edits, or that begin with it. */
export function suggestions(word: string, names: readonly string[]): string[] {
  const typed = word.toLowerCase();
  const near = names.filter((name) => {
    const known = name.toLowerCase();
    return known.startsWith(typed) || editsBetween(typed, known) <= EDITS_MAX;
  });
  return near.sort();
}

/** Levenshtein's distance: insertions, deletions and replacements of single characters. */
function editsBetween(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, at) => at);
  for (let i = 1; i <= from.length; i++) {
    const next = [i];
    for (let j = 1; j <= to.length; j++) {
      const replaced = row[j - 1]! + (from[i - 1] === to[j - 1] ? 0 : 1);
      next.push(Math.min(replaced, row[j]! + 1, next[j - 1]! + 1));
    }
    row = next;
  }
  return row[to.length]!;
}
