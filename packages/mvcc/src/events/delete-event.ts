import type { RawKeyValue } from "@kvorum/api";
import type { MainRevision } from "@kvorum/base";
import { encodeDeleted } from "../record/key-value.ts";
import type { Revision, StoreEvent } from "../types.ts";

/** A revision may have millions of these events, so derived values are computed on demand. */
export class DeleteEvent implements StoreEvent {
  readonly key: string;
  readonly #main: MainRevision;
  readonly #sub: number;

  constructor(key: string, main: MainRevision, sub: number) {
    this.key = key;
    this.#main = main;
    this.#sub = sub;
  }

  get type(): "delete" {
    return "delete";
  }

  get isCreate(): boolean {
    return false;
  }

  get revision(): Revision {
    return { main: this.#main, sub: this.#sub };
  }

  get kv(): RawKeyValue {
    return encodeDeleted(this.key, this.#main);
  }
}
