import { lineAfterKey } from "../parts/list-keyboard.js";
import type { Row } from "./key-tree.js";

/**
 * Handles a key press in the tree, following the ARIA practices.
 * @returns the line to go to; "toggle" to open or close the folder; "act" as a click would
 */
export function rowAfterKey(
  rows: readonly Row[],
  at: number,
  key: string,
): number | "toggle" | "act" | undefined {
  const row = rows[at]!;
  const isOpen = row.kind === "folder" && row.isOpen;
  switch (key) {
    case "ArrowRight":
      if (row.kind !== "folder") return undefined;
      return isOpen ? Math.min(at + 1, rows.length - 1) : "toggle";
    case "ArrowLeft":
      return isOpen ? "toggle" : parentOf(rows, at);
    case "Enter":
    case " ":
      return "act";
    default:
      return lineAfterKey(key, { at, count: rows.length });
  }
}

function parentOf(rows: readonly Row[], at: number): number | undefined {
  const depth = rows[at]!.depth;
  const parent = rows.slice(0, at).findLastIndex((row) => row.depth < depth);
  return parent < 0 ? undefined : parent;
}
