import { ByteRun } from "./byte-run.ts";
import { KeyLeaf, LEAF_KEYS_MAX } from "./key-leaf.ts";
import { ASCENDING_FILL, KeyTree } from "./key-tree.ts";

/**
 * Builds a tree leaf by leaf from keys in strictly ascending order. Startup loads millions, so a
 * key costs no search and no string. Add a key's characters to `characters`, then call `endKey`.
 */
export class TreeFiller {
  /** The whole keys of the next leaf, and behind them the one that is being added. */
  readonly characters = new ByteRun();
  readonly #tree = new KeyTree();
  /** One more than there are keys. */
  readonly #starts = new Int32Array(FILLED_KEYS + 1);
  readonly #values = new Float64Array(FILLED_KEYS);
  #count = 0;
  #isMarked = false;

  /** The one that is being added. */
  get key(): string {
    return this.characters.bytes.latin1Slice(this.#starts[this.#count]!, this.characters.length);
  }

  /** Begins a key with the first characters of the one before. */
  beginKey(sharedLength: number): void {
    if (sharedLength === 0) return;
    const start = this.#starts[this.#count - 1]!;
    this.characters.repeat(start, start + sharedLength);
  }

  endKey(value: number): void {
    const count = this.#count;
    const isLong = count >= FILLED_KEYS_MIN && this.#starts[count]! >= FILLED_BYTES_MAX;
    if (count === FILLED_KEYS || isLong) this.#endLeaf(this.key);
    this.#values[this.#count] = value;
    this.#starts[++this.#count] = this.characters.length;
  }

  /** Marks the leaf of the key that was ended last. */
  mark(): void {
    this.#isMarked = true;
  }

  /** No more keys come. */
  end(): KeyTree {
    if (this.#count > 0) this.#endLeaf(undefined);
    return this.#tree;
  }

  /** @param high the key that is being added, which begins the next leaf */
  #endLeaf(high: string | undefined): void {
    const { characters } = this;
    const { bytes } = characters;
    const leaf = new KeyLeaf({ low: bytes.latin1Slice(0, this.#starts[1]!), high });
    const keys = { prefixLength: 0, suffixes: bytes, starts: this.#starts, values: this.#values };
    leaf.take(keys, { from: 0, to: this.#count });
    leaf.isMarked = this.#isMarked;
    this.#tree.append(leaf);
    const used = this.#starts[this.#count]!;
    bytes.copyWithin(0, used, characters.length);
    characters.length -= used;
    this.#count = 0;
    this.#isMarked = false;
  }
}

const FILLED_KEYS = LEAF_KEYS_MAX * ASCENDING_FILL;
/** A leaf of long keys ends sooner, since they are held whole until then. */
const FILLED_BYTES_MAX = 256 * 1024;
/**
 * Each leaf holds its bounds as strings, and a start must not need more of those than the running
 * member had.
 */
const FILLED_KEYS_MIN = 8;
