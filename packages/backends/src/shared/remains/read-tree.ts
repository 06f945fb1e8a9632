import { compareBytes } from "@kvorum/base";
import type { Remnant } from "../../port/fast-paths.ts";
import type { Trusts } from "./decide-by-digest.ts";
import { GAP, unlessDamaged } from "./remnant.ts";

/** A B-tree in a file that may be damaged. */
export interface DamagedTree {
  readonly root: number;
  /** The entries of a page in key order. @throws what `unlessDamaged` takes for damage */
  readPage(page: number): readonly PageEntry[];
  /** Whether the file lists the page as unused. Such a page keeps the records that it once had. */
  isFree(page: number): boolean;
}

export type PageEntry =
  | Remnant
  | { readonly kind: "child"; readonly page: number }
  /** A key between two children that belongs to no record. It is the second child's lower bound. */
  | { readonly kind: "separator"; readonly key: Uint8Array };

/** `low` is inclusive, and `high` exclusive. */
type Bounds = Readonly<Record<"low" | "high", Uint8Array | undefined>>;

/**
 * Reads a tree's records in key order, with a gap for each page that is left out.
 *
 * A pointer has no checksum, and a wrong one often leads to a well-formed page. So a page counts
 * only if it is not free, and its keys lie within its parent's bounds.
 * @param trusts is asked about any other page, since the free list or a bound may be what is wrong
 */
export function* readTree(tree: DamagedTree, trusts: Trusts): Iterable<Remnant> {
  let last: Uint8Array | undefined;
  function* visit(page: number, bounds: Bounds, path: readonly number[]): Iterable<Remnant> {
    const entries = path.includes(page) ? undefined : unlessDamaged(() => tree.readPage(page));
    if (entries === undefined || isForeign(entries)) return yield GAP;
    const keys = entries.map((entry) =>
      entry.kind === "record" || entry.kind === "separator" ? entry.key : undefined,
    );
    if ((tree.isFree(page) || !ascendWithin(keys, bounds)) && !trusts()) return yield GAP;
    let { low } = bounds;
    for (const [i, entry] of entries.entries()) {
      low = keys[i] ?? low;
      if (entry.kind === "child") {
        const high = keys.find((key, at) => at > i && key !== undefined) ?? bounds.high;
        yield* visit(entry.page, { low, high }, [...path, page]);
      } else if (entry.kind === "record") {
        const isNext = last === undefined || compareBytes(last, entry.key) < 0;
        if (isNext) last = entry.key;
        yield isNext ? entry : GAP;
      } else if (entry.kind !== "separator") yield entry;
    }
  }
  yield* visit(tree.root, { low: undefined, high: undefined }, []);
}

/** A checksum covers the bucket, too. So in a page of another bucket, every checksum is wrong. */
function isForeign(entries: readonly PageEntry[]): boolean {
  const damaged = entries.filter(({ kind }) => kind === "damaged");
  return damaged.length > 1 && !entries.some(({ kind }) => kind === "record");
}

function ascendWithin(keys: readonly (Uint8Array | undefined)[], { low, high }: Bounds): boolean {
  const known = [...keys, high].filter((key) => key !== undefined);
  if (low !== undefined && known[0] !== undefined && compareBytes(known[0], low) < 0) return false;
  return known.every((key, i) => i === 0 || compareBytes(known[i - 1]!, key) < 0);
}
