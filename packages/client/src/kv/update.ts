import { ClientError } from "../client-error.ts";
import { owned } from "../owned.ts";
import type { Kv } from "./kv.ts";
import type { Bytes } from "./ops.ts";
import { type Transaction, type TransactOptions, transact } from "./transact.ts";

/** What the function of an update returns to delete a key. */
export const DELETE: unique symbol = Symbol.for("kvorum.delete");

/** A key's new value; `undefined` leaves the key as it is. */
export type Updated<Value> = Value | typeof DELETE | undefined;

/** Gets the values in the order of the keys, with `undefined` for a key that does not exist. */
export type Updater<Old, New> = (
  values: (Old | undefined)[],
) => readonly Updated<New>[] | Promise<readonly Updated<New>[]>;

export interface Update<Old, New> {
  readonly keys: readonly Bytes[];
  readonly read: "get" | "getJson";
  readonly change: Updater<Old, New>;
  readonly write: (value: New) => Bytes;
}

/** See `Kv.updateAll`. @returns the revision at which the keys had the new values */
export async function update<Old, New>(
  kv: Kv,
  { keys: given, read, change, write }: Update<Old, New>,
  options: TransactOptions,
): Promise<number> {
  const keys = given.map(owned);
  const decide = async (transaction: Transaction): Promise<void> => {
    const old = await Promise.all(keys.map((key) => transaction[read](key)));
    const changed = change([...old] as (Old | undefined)[]);
    // During an await, another update could refill a buffer that `change` has returned.
    const values = Array.isArray(changed) ? changed : await changed;
    if (!Array.isArray(values) || values.length !== keys.length) {
      const text = `the function of an update must return a list of ${keys.length} values`;
      throw new ClientError("INVALID_ARGUMENT", text);
    }
    for (const [i, key] of keys.entries()) {
      const value: Updated<New> = values[i];
      const ignoreLease = old[i] !== undefined;
      if (value === DELETE) transaction.delete(key);
      else if (value !== undefined) transaction.put(key, write(value), { ignoreLease });
    }
  };
  return (await transact(kv, decide, options)).revision;
}

/** Adapts the function of one key. It stays synchronous if `change` is. */
export function ofOneKey<Old, New>(
  change: (value: Old | undefined) => Updated<New> | Promise<Updated<New>>,
): Updater<Old, New> {
  return ([old]) => {
    const changed = change(old);
    return isPromise(changed) ? changed.then((value) => [owned(value)]) : [changed];
  };
}

/** `instanceof` would miss the promises of a library or of another realm. */
function isPromise<Value>(value: Value | Promise<Value>): value is Promise<Value> {
  return typeof Object(value).then === "function";
}
