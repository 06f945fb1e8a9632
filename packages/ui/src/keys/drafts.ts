import { computed, signal } from "@preact/signals";
import type { Bytes } from "../api/bytes.ts";
import type { GuardedWrites } from "../api/guarded-writes.ts";
import type { KeyValue } from "../api/store.ts";
import { Draft, type FormerLease } from "./draft.ts";

export interface UnsavedEdit {
  /** The key whose pane has the form; undefined for the form of a new key. */
  readonly key: Bytes | undefined;
  readonly draft: Draft;
}

/** All unsaved edits, by key, and at most one draft of a new key. */
export class Drafts {
  readonly #writes: GuardedWrites;
  readonly #byKey = signal<ReadonlyMap<Bytes, Draft>>(new Map());
  readonly created = signal<Draft | undefined>(undefined);
  /** Whether the form of the new key is on show. Its draft is kept while it is not. */
  readonly isCreating = signal(false);
  /** The edits that closing the tab would lose. */
  readonly unsaved = computed((): readonly UnsavedEdit[] =>
    [...this.#byKey.value, [undefined, this.created.value] as const].flatMap(([key, draft]) =>
      draft?.isBegun.value ? [{ key, draft }] : [],
    ),
  );

  constructor(writes: GuardedWrites) {
    this.#writes = writes;
  }

  of(key: Bytes): Draft | undefined {
    return this.#byKey.value.get(key);
  }

  change(kv: KeyValue): void {
    this.#add(new Draft(this.#writes, kv, kv.value));
  }

  /** Starts a draft of an old version. @param seen what it is to replace; undefined: no key */
  bringBack(
    old: KeyValue,
    {
      seen,
      lease,
      isUnseen,
    }: { seen: KeyValue | undefined; lease: FormerLease | undefined; isUnseen: boolean },
  ): void {
    const draft = new Draft(this.#writes, seen ?? old.key, old.value);
    draft.formerLease.value = lease;
    draft.showsReplaced.value = isUnseen;
    this.#add(draft);
  }

  /** Goes on with the new key that was begun, if there is one. */
  create(prefix: Bytes): void {
    if (!this.created.peek()?.isBegun.value)
      this.created.value = new Draft(this.#writes, prefix, "");
    this.isCreating.value = true;
  }

  /** Does nothing if another draft has taken the place of this one. */
  drop(key: Bytes, draft: Draft | undefined): void {
    if (this.of(key) !== draft) return;
    const left = new Map(this.#byKey.value);
    left.delete(key);
    this.#byKey.value = left;
  }

  #add(draft: Draft): void {
    this.#byKey.value = new Map(this.#byKey.value).set(draft.key, draft);
  }
}
