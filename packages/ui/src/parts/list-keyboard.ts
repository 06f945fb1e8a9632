/** The line of a list that a key press leads to; undefined if the key is not one that moves. */
export function lineAfterKey(
  key: string,
  { at, count }: { readonly at: number; readonly count: number },
): number | undefined {
  switch (key) {
    case "ArrowDown":
      return Math.min(at + 1, count - 1);
    case "ArrowUp":
      return Math.max(at - 1, 0);
    case "Home":
      return 0;
    case "End":
      return count - 1;
    default:
      return undefined;
  }
}
