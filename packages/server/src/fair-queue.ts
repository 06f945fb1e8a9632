/** What waits of one client, oldest first; those before `head` are gone. */
interface Line<T> {
  items: (T | undefined)[];
  head: number;
  /** While it sits out: at this length it is cleared of what is given up. */
  sweepAt?: number;
}

/**
 * A queue in which clients take turns, whatever each of them has waiting: who asks for one thing is
 * served soon beside one who asks for ten thousand.
 */
export class FairQueue<T, Client extends object = object> {
  /** In the order of their turns. */
  readonly #lines = new Map<Client, Line<T>>();
  /** Those who sit out. What they have waiting is no part of `size`. */
  readonly #aside = new Map<Client, Line<T>>();
  /** Stands before the first of them. A new one would walk over the places of all that are gone. */
  #turns: Iterator<[Client, Line<T>], undefined> | undefined;
  #size = 0;
  readonly #isGivenUp: (item: T) => boolean;

  /** @param isGivenUp such items of a client that sits out are dropped, whenever its line has doubled */
  constructor(isGivenUp: (item: T) => boolean = () => false) {
    this.#isGivenUp = isGivenUp;
  }

  get size(): number {
    return this.#size;
  }

  has(client: Client): boolean {
    return this.#lines.has(client);
  }

  add(client: Client, item: T): void {
    const aside = this.#aside.get(client);
    if (aside !== undefined) {
      if (lengthOf(aside) >= (aside.sweepAt ?? 0)) this.#sweep(aside);
      aside.items.push(item);
      return;
    }
    const line = this.#lines.get(client);
    if (line === undefined) this.#lines.set(client, { items: [item], head: 0 });
    else line.items.push(item);
    this.#size++;
  }

  /**
   * The oldest of the client whose turn it is.
   * @param sitsOut true takes nothing, and gives that client no turn until `rejoin`
   */
  take(sitsOut?: (client: Client) => boolean): T | undefined {
    if (this.#lines.size === 0) return undefined;
    this.#turns ??= this.#lines.entries();
    const [client, line] = this.#turns.next().value!;
    this.#lines.delete(client);
    if (sitsOut?.(client)) {
      this.#aside.set(client, line);
      this.#size -= lengthOf(line);
      return undefined;
    }
    const item = this.#shift(line);
    if (line.head < line.items.length) this.#lines.set(client, line);
    return item;
  }

  /** The next item of a client that keeps its turn; its place among the clients stays. */
  takeOf(client: Client): T | undefined {
    const line = this.#lines.get(client);
    if (line === undefined) return undefined;
    const item = this.#shift(line);
    if (lengthOf(line) === 0) this.#lines.delete(client);
    return item;
  }

  /** Of a client that sits out. */
  rejoin(client: Client): void {
    const line = this.#aside.get(client)!;
    this.#aside.delete(client);
    this.#lines.set(client, line);
    this.#size += lengthOf(line);
  }

  /** Takes out what stands first in a client's line as long as `isStale`, and hands it over. */
  dropStale(isStale: (item: T) => boolean, onDropped: (item: T) => void): void {
    // An idle iterator would keep the map's old tables alive.
    this.#turns = undefined;
    for (const [client, line] of this.#lines) {
      while (line.head < line.items.length && isStale(line.items[line.head]!)) {
        onDropped(this.#shift(line));
      }
      if (line.head === line.items.length) this.#lines.delete(client);
    }
  }

  #sweep(line: Line<T>): void {
    line.items = line.items.slice(line.head).filter((item) => !this.#isGivenUp(item!));
    line.head = 0;
    line.sweepAt = 2 * line.items.length;
  }

  #shift(line: Line<T>): T {
    const item = line.items[line.head]!;
    line.items[line.head++] = undefined;
    this.#size--;
    if (line.head >= TRIM_ITEMS && line.head * 2 >= line.items.length) {
      line.items.splice(0, line.head);
      line.head = 0;
    }
    return item;
  }
}

function lengthOf({ items, head }: Line<unknown>): number {
  return items.length - head;
}

/** Places that are free are given back in pieces of this many at least. */
const TRIM_ITEMS = 1_024;
