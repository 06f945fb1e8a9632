/** A queue that stays fast at any length, unlike a long array, whose `shift` moves every item. */
export class Fifo<Item> {
  #incoming: Item[] = [];
  /** The oldest last. */
  #outgoing: Item[] = [];

  get length(): number {
    return this.#incoming.length + this.#outgoing.length;
  }

  /** The oldest item, without removing it. */
  get first(): Item | undefined {
    return this.#outgoing.length > 0 ? this.#outgoing.at(-1) : this.#incoming[0];
  }

  /** The item at `index`, counted from the oldest; undefined outside the queue. */
  at(index: number): Item | undefined {
    if (index < 0) return undefined;
    const { length } = this.#outgoing;
    return index < length ? this.#outgoing[length - 1 - index] : this.#incoming[index - length];
  }

  push(item: Item): void {
    this.#incoming.push(item);
  }

  shift(): Item | undefined {
    if (this.#outgoing.length === 0) this.#outgoing = this.#incoming.splice(0).reverse();
    return this.#outgoing.pop();
  }

  /** Takes the newest. */
  pop(): Item | undefined {
    if (this.#incoming.length === 0) {
      // Only half, so that `shift` and `pop` in turn don't move everything each time.
      this.#incoming = this.#outgoing.splice(0, Math.ceil(this.#outgoing.length / 2)).reverse();
    }
    return this.#incoming.pop();
  }

  /** Removes and returns all items, oldest first. */
  takeAll(): Item[] {
    return this.#outgoing.splice(0).reverse().concat(this.#incoming.splice(0));
  }
}
