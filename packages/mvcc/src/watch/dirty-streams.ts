import type { HubStream } from "./watcher.js";

/**
 * The streams with pending output, first come, first served. Streams of one group are served
 * together: their output leaves in one write, which costs less than several small ones.
 */
export class DirtyStreams {
  readonly #groups = new Map<object, HubStream[]>();
  /** Round-robin cursor. Reused, since a new Map iterator would rescan deleted entries. */
  #order: Iterator<[object, HubStream[]]> | undefined;
  /** The group being served. */
  #serving: HubStream[] = [];
  #next = 0;

  get isEmpty(): boolean {
    return this.#next === this.#serving.length && this.#groups.size === 0;
  }

  /** A no-op for a queued stream. A stream of the group being served waits for its next round. */
  add(stream: HubStream): void {
    if (stream.isDirty) return;
    stream.isDirty = true;
    const group = this.#groups.get(stream.group);
    if (group === undefined) this.#groups.set(stream.group, [stream]);
    else group.push(stream);
  }

  take(): HubStream | undefined {
    if (this.#next === this.#serving.length) {
      if (this.#groups.size === 0) return undefined;
      this.#order ??= this.#groups.entries();
      const [key, streams] = this.#order.next().value as [object, HubStream[]];
      this.#groups.delete(key);
      if (this.#groups.size === 0) this.#order = undefined;
      this.#serving = streams;
      this.#next = 0;
    }
    const stream = this.#serving[this.#next++]!;
    stream.isDirty = false;
    return stream;
  }
}
