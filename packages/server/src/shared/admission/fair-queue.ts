import type { QueueMeter } from "@kvorum/base";

/** One client's queue, oldest first. The items before `head` have been taken. */
interface Line<T> {
  items: (T | undefined)[];
  head: number;
  /** While the client is suspended: the length at which abandoned items are next removed. */
  sweepAt?: number;
}

/**
 * A queue that serves clients round-robin, however many items each has queued. A client with one
 * item is served promptly beside a client with ten thousand.
 */
export class FairQueue<T, Client extends object = object> {
  /** In round-robin order. */
  readonly #lines = new Map<Client, Line<T>>();
  /** Suspended clients. Their items don't count in `size`. */
  readonly #suspended = new Map<Client, Line<T>>();
  /**
   * Round-robin cursor over `#lines`. Reused, since a new iterator would rescan deleted entries.
   */
  #cursor: Iterator<[Client, Line<T>], undefined> | undefined;
  #size = 0;
  readonly #meter: QueueMeter | undefined;
  readonly #isGivenUp: (item: T) => boolean;

  /**
   * @param isGivenUp selects a suspended client's items to drop whenever its queue has doubled
   * @param meter is told `size`
   */
  constructor(isGivenUp: (item: T) => boolean = () => false, meter?: QueueMeter) {
    this.#meter = meter;
    this.#isGivenUp = isGivenUp;
  }

  get size(): number {
    return this.#size;
  }

  has(client: Client): boolean {
    return this.#lines.has(client);
  }

  add(client: Client, item: T): void {
    const suspended = this.#suspended.get(client);
    if (suspended !== undefined) {
      if (lengthOf(suspended) >= (suspended.sweepAt ?? 0)) this.#sweep(suspended);
      suspended.items.push(item);
      return;
    }
    const line = this.#lines.get(client);
    if (line === undefined) this.#lines.set(client, { items: [item], head: 0 });
    else line.items.push(item);
    this.#resize(1);
  }

  /**
   * Takes the oldest item of the next client.
   * @param sitsOut if it returns true, nothing is taken and that client is suspended until `rejoin`
   */
  take(sitsOut?: (client: Client) => boolean): T | undefined {
    if (this.#lines.size === 0) return undefined;
    this.#cursor ??= this.#lines.entries();
    const [client, line] = this.#cursor.next().value!;
    this.#lines.delete(client);
    if (sitsOut?.(client)) {
      this.#suspended.set(client, line);
      this.#resize(-lengthOf(line));
      return undefined;
    }
    const item = this.#shift(line);
    if (line.head < line.items.length) this.#lines.set(client, line);
    return item;
  }

  /** Takes a client's next item without changing its position in the round-robin order. */
  takeOf(client: Client): T | undefined {
    const line = this.#lines.get(client);
    if (line === undefined) return undefined;
    const item = this.#shift(line);
    if (lengthOf(line) === 0) this.#lines.delete(client);
    return item;
  }

  /** Resumes a suspended client. */
  rejoin(client: Client): void {
    const line = this.#suspended.get(client)!;
    this.#suspended.delete(client);
    this.#lines.set(client, line);
    this.#resize(lengthOf(line));
  }

  /** Removes stale items from the head of each client's queue, and passes them to `onDropped`. */
  dropStale(isStale: (item: T) => boolean, onDropped: (item: T) => void): void {
    // An idle iterator would keep the map's old tables alive.
    this.#cursor = undefined;
    for (const [client, line] of this.#lines) {
      while (line.head < line.items.length && isStale(line.items[line.head]!)) {
        onDropped(this.#shift(line));
      }
      if (line.head === line.items.length) this.#lines.delete(client);
    }
  }

  #resize(change: number): void {
    this.#size += change;
    this.#meter?.set(this.#size);
  }

  #sweep(line: Line<T>): void {
    line.items = line.items.slice(line.head).filter((item) => !this.#isGivenUp(item!));
    line.head = 0;
    line.sweepAt = 2 * line.items.length;
  }

  #shift(line: Line<T>): T {
    const item = line.items[line.head]!;
    line.items[line.head++] = undefined;
    this.#resize(-1);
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

/** Empty slots at the head of a queue are reclaimed once there are at least this many. */
const TRIM_ITEMS = 1_024;
