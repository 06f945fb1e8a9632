import type { IndexEntry } from "../key-index.js";

/** Some keys from all over a checkpoint that is read, and the one that was changed last. */
export class KeySample {
  #keys: string[] = [];
  #step = 1;
  #seen = 0;
  #newestKey: string | undefined;
  #newestMain = -1;

  get keys(): readonly string[] {
    return this.#newestKey === undefined ? [] : [...this.#keys, this.#newestKey];
  }

  add(key: string, entry: IndexEntry): void {
    const main = typeof entry === "number" ? entry : entry.main;
    if (main > this.#newestMain) {
      this.#newestMain = main;
      this.#newestKey = key;
    }
    if (this.#seen++ % this.#step !== 0 || this.#keys.push(key) < KEYS_MAX) return;
    this.#keys = this.#keys.filter((_, i) => i % 2 === 0);
    this.#step *= 2;
  }
}

const KEYS_MAX = 64;
