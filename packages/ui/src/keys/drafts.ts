import { computed, signal } from "@preact/signals";
import type { Bytes } from "../api/bytes.js";
import type { GuardedWrites } from "../api/guarded-writes.js";
import type { KeyValue } from "../api/store.js";
import { Draft } from "./draft.js";

/** All unsaved edits, by key, and at most one draft of a new key. */
export class Drafts {
  readonly #writes: GuardedWrites;
  readonly #byKey = signal<ReadonlyMap<Bytes, Draft>>(new Map());
  readonly created = signal<Draft | undefined>(undefined);
  /** Whether the form of the new key is on show. Its draft is kept while it is not. */
  readonly isCreating = signal(false);
  /** Whether closing the tab would lose something. */
  readonly hasChanges = computed(() =>
    [...this.#byKey.value.values(), this.created.value].some((draft) => draft?.isChanged.value),
  );

  constructor(writes: GuardedWrites) {
    this.#writes = writes;
  }

  of(key: Bytes): Draft | undefined {
    return this.#byKey.value.get(key);
  }

  /** @param begin the value to begin with, where it is another than the key's */
  change(kv: KeyValue, begin = kv.value): void {
    const draft = new Draft(this.#writes, kv, begin);
    this.#byKey.value = new Map(this.#byKey.value).set(kv.key, draft);
  }

  /** Starts a draft that recreates a deleted key. */
  revive(old: KeyValue): void {
    const draft = new Draft(this.#writes, old.key, old.value);
    this.#byKey.value = new Map(this.#byKey.value).set(old.key, draft);
  }

  /** Goes on with the new key that was begun, if there is one. */
  create(prefix: Bytes): void {
    if (!this.created.peek()?.isBegun) this.created.value = new Draft(this.#writes, prefix, "");
    this.isCreating.value = true;
  }

  /** Does nothing if another draft has taken the place of this one. */
  drop(key: Bytes, draft: Draft | undefined): void {
    if (this.of(key) !== draft) return;
    const left = new Map(this.#byKey.value);
    left.delete(key);
    this.#byKey.value = left;
  }
}
