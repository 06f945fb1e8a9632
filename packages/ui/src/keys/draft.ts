import { computed, signal } from "@preact/signals";
import { type Bytes, bytesOfText } from "../api/bytes.ts";
import { CallError, Code, callErrorOf, isLeaseNotFound } from "../api/call-error.ts";
import type { GuardedWrites, PutRequest, WriteResult } from "../api/guarded-writes.ts";
import { bytesOfKeyText, keyText } from "../api/key-text.ts";
import type { KeyValue } from "../api/store.ts";
import { parseInteger } from "../parts/number-text.ts";
import { bytesOfHex, textOfValue } from "../values/hex-text.ts";
import { plainTextOf } from "../values/plain-text.ts";

export interface FormerLease {
  /** Decimal digits. */
  readonly id: string;
  readonly hasEnded: boolean;
}

/**
 * An edit that has not been saved yet. It survives a failed call, a conflict, and navigating to
 * another screen and back.
 */
export class Draft {
  /** The key's name; editable only for a new key. */
  readonly name = signal("");
  readonly text = signal("");
  readonly ttlSeconds = signal("");
  /** Bytes that are no text are written as hexadecimal digits. */
  readonly isHex: boolean;
  readonly isSaving = signal(false);
  /** Whether its form is on show, which then reports a failed save. */
  readonly isShown = signal(false);
  readonly error = signal<CallError | undefined>(undefined);
  /** What the key is now, as somebody else has left it; "deleted". Undefined: no conflict. */
  readonly conflict = signal<KeyValue | "deleted" | undefined>(undefined);
  /** The lease of the version that is brought back, or of the key before it was deleted. */
  readonly formerLease = signal<FormerLease | undefined>(undefined);
  /** The user has not yet seen the version that the draft replaces, so the form shows it. */
  readonly showsReplaced = signal(false);
  readonly #seen = signal<KeyValue | undefined>(undefined);
  readonly #writes: GuardedWrites;
  readonly #firstName: string;
  /** False once the form has offered a new key's fields, which then say when the key expires. */
  #keepsLease: boolean;
  /**
   * Writes whose call failed since the last response. The cluster may have done one all the same.
   */
  #unconfirmed: readonly Required<PutRequest>[] = [];

  /** What the text is a change of; undefined: the key is new. */
  readonly seen = computed(() => this.#seen.value);
  readonly isChanged = computed(
    () => this.text.value !== textOfValue(this.#seen.value?.value ?? ""),
  );

  /**
   * @param from the key to edit, or the prefix of a new key's name
   * @param value the initial content
   */
  constructor(writes: GuardedWrites, from: KeyValue | Bytes, value: Bytes) {
    this.#writes = writes;
    const seen = typeof from === "string" ? undefined : from;
    this.isHex = plainTextOf(value) === undefined;
    this.#seen.value = seen;
    this.#keepsLease = seen !== undefined;
    this.name.value = keyText(seen?.key ?? (from as Bytes));
    this.#firstName = this.name.peek();
    this.text.value = textOfValue(value);
  }

  /** Whether anything was typed into any field, or a save is in flight or has failed. */
  readonly isBegun = computed(() => {
    const hasFields = this.name.value !== this.#firstName || this.ttlSeconds.value !== "";
    const hasFailed = (this.conflict.value ?? this.error.value) !== undefined;
    return hasFields || this.isChanged.value || this.isSaving.value || hasFailed;
  });

  get key(): Bytes {
    return this.#seen.peek()?.key ?? bytesOfKeyText(this.name.peek());
  }

  /** Undefined while the text is no hexadecimal number although it must be. */
  get value(): Bytes | undefined {
    return this.isHex ? bytesOfHex(this.text.value) : bytesOfText(this.text.value);
  }

  /** The id of the lease that the key keeps if the draft replaces `kv`; undefined: none. */
  keptLeaseOf(kv: KeyValue | undefined): string | undefined {
    return this.#keepsLease && kv?.lease !== "0" ? kv?.lease : undefined;
  }

  /** The former lease, unless the key keeps a lease or is to get a new one. */
  get leaseToRestore(): FormerLease | undefined {
    const hasLease = this.keptLeaseOf(this.#seen.value) !== undefined;
    return hasLease || parseInteger(this.ttlSeconds.value) ? undefined : this.formerLease.value;
  }

  /** @returns whether the cluster now has the text as it stands */
  async save(): Promise<boolean> {
    const { key, value } = this;
    if (value === undefined || this.isSaving.peek()) return false;
    this.isSaving.value = true;
    this.error.value = undefined;
    const former = this.leaseToRestore;
    const seen = this.#seen.peek();
    const lease = this.keptLeaseOf(seen) ?? (former?.hasEnded === false ? former.id : "0");
    try {
      const typed = this.ttlSeconds.peek();
      const ttlSeconds = parseInteger(typed);
      if (ttlSeconds === undefined) {
        throw new CallError(Code.invalidArgument, `"${typed}" is not a whole number of seconds`);
      }
      const result = await this.#put({ key, value, seen, ttlSeconds, lease });
      if (!result.isDone) {
        this.conflict.value = result.current ?? "deleted";
        return false;
      }
      if (seen === undefined || this.value === value) return true;
      // More was typed meanwhile. It is now a change of what has just been saved.
      const version = seen.version + 1;
      this.#seen.value = {
        ...seen,
        value,
        modRevision: result.revision,
        version,
        lease: result.lease,
      };
      return false;
    } catch (error) {
      this.error.value = callErrorOf(error);
      if (lease === former?.id && isLeaseNotFound(error)) {
        this.formerLease.value = { id: lease, hasEnded: true };
      }
      return false;
    } finally {
      this.isSaving.value = false;
    }
  }

  /** Says that its form is on show. @returns the function that says that it has gone */
  show(): () => void {
    this.isShown.value = true;
    return () => {
      this.isShown.value = false;
    };
  }

  /** After a conflict. A new key stays one, and may get another name. */
  goOnEditing(): void {
    if (this.#seen.peek() === undefined) this.conflict.value = undefined;
    else this.accept();
  }

  /** Goes on from what the key is now: the next save replaces that, and nothing newer. */
  accept(): void {
    const current = this.conflict.peek();
    if (current === undefined) return;
    this.name.value = keyText(this.key);
    if (current === "deleted") {
      const id = this.keptLeaseOf(this.#seen.peek());
      if (id !== undefined) this.formerLease.value = { id, hasEnded: false };
      this.#keepsLease = false;
    }
    this.#seen.value = current === "deleted" ? undefined : current;
    this.conflict.value = undefined;
  }

  /** Like `GuardedWrites.put`, but the draft's own unconfirmed write is no conflict. */
  async #put(request: Required<PutRequest>): Promise<WriteResult> {
    const earlier = this.#unconfirmed;
    this.#unconfirmed = [...earlier, request];
    let result = await this.#writes.put(request);
    const current = result.isDone ? undefined : result.current;
    const isOwn = (sent: Required<PutRequest>) =>
      sent.ttlSeconds === request.ttlSeconds && isResultOf(current, sent);
    if (current !== undefined && earlier.some(isOwn)) {
      result =
        current.value === request.value
          ? { isDone: true, revision: current.modRevision, lease: current.lease }
          : await this.#writes.put({ ...request, seen: current });
    }
    this.#unconfirmed = [];
    return result;
  }
}

function isResultOf(kv: KeyValue | undefined, sent: Required<PutRequest>): boolean {
  if (kv?.key !== sent.key || kv.value !== sent.value) return false;
  return sent.ttlSeconds === 0 ? kv.lease === sent.lease : kv.lease !== "0";
}
