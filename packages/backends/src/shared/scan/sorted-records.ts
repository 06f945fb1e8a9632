import BTreeModule from "sorted-btree";

// The package is CommonJS without an "exports" map, so Node hands over the whole module object.
const BTree = ((BTreeModule as { default?: unknown }).default ??
  BTreeModule) as unknown as typeof BTreeModule.default;

/** By key: latin1 strings, which compare as their bytes do. */
export type SortedRecords<Value> = BTreeModule.default<string, Value>;

export function createSortedRecords<Value>(): SortedRecords<Value> {
  return new BTree<string, Value>(undefined, compareText);
}

function compareText(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
