import { editsBetween } from "@kvorum/base";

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
