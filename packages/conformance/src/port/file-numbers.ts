import { readdirSync } from "node:fs";
import { join } from "node:path";
import { systemCode } from "@kvorum/base";

/** A file name with more numbers than this is assumed to be random, and is ignored. */
const NUMBERS_MAX = 3;

/**
 * Tracks the numbers in the names of a store's files, to catch an engine that sorts them as text.
 * As text, 10.log comes before 9.log. That bug shows only if the store is opened while it has both.
 *
 * Names that differ only in one number form a series. Zero-padded numbers sort correctly, so they
 * are ignored.
 */
export class FileNumbers {
  /** Whether a series now has numbers of different lengths. */
  hasMixedLengths = false;
  readonly #directory: string;
  readonly #highest = new Map<string, number>();
  readonly #risen = new Set<string>();

  constructor(directory: string) {
    this.#directory = directory;
    this.look();
    this.#risen.clear();
  }

  /** Lists the files again. @returns whether a series has a new highest number */
  look(): boolean {
    const lengths = new Map<string, number>();
    let hasRisen = false;
    this.hasMixedLengths = false;
    for (const [series, digits] of namesIn(this.#directory).flatMap(numbersOf)) {
      this.hasMixedLengths ||= (lengths.get(series) ?? digits.length) !== digits.length;
      lengths.set(series, digits.length);
      if (Number(digits) <= (this.#highest.get(series) ?? -1)) continue;
      this.#highest.set(series, Number(digits));
      this.#risen.add(series);
      hasRisen = true;
    }
    return hasRisen;
  }

  /**
   * Whether the highest number of some series has risen since the last call, and is still at most
   * 10.
   */
  takeIsRisingToTen(): boolean {
    const isRising = [...this.#risen].some((series) => this.#highest.get(series)! <= 10);
    this.#risen.clear();
    return isRising;
  }
}

function numbersOf(name: string): (readonly [series: string, digits: string])[] {
  const numbers = name.match(/\d+/g) ?? [];
  if (numbers.length > NUMBERS_MAX) return [];
  const pattern = name.replace(/\d+/g, "N");
  return numbers.flatMap((digits, i) => (/^0./.test(digits) ? [] : [[`${i} ${pattern}`, digits]]));
}

/** Lists the relative paths of all entries. The running engine may remove a directory meanwhile. */
function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
      const inner = entry.isDirectory() ? namesIn(join(directory, entry.name)) : [];
      return [entry.name, ...inner.map((name) => join(entry.name, name))];
    });
  } catch (error) {
    if (systemCode(error) !== "ENOENT") throw error;
    return [];
  }
}
