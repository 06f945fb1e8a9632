/** Samples keys evenly from a checkpoint as it is read, plus the most recently changed key. */
export class KeySample {
  readonly #reading: { readonly key: string };
  #keys: string[] = [];
  #step = 1;
  #seen = 0;
  #newestKey: string | undefined;
  #newestMain = -1;

  /** @param reading builds the key that is being read, on demand */
  constructor(reading: { readonly key: string }) {
    this.#reading = reading;
  }

  get keys(): readonly string[] {
    return this.#newestKey === undefined ? [] : [...this.#keys, this.#newestKey];
  }

  /** @param main the newest revision of the key that is being read */
  add(main: number): void {
    if (main > this.#newestMain) {
      this.#newestMain = main;
      this.#newestKey = this.#reading.key;
    }
    if (this.#seen++ % this.#step !== 0 || this.#keys.push(this.#reading.key) < KEYS_MAX) return;
    this.#keys = this.#keys.filter((_, i) => i % 2 === 0);
    this.#step *= 2;
  }
}

const KEYS_MAX = 64;
