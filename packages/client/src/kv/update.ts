import { nodeClock } from "@kvorum/base/node";
import { ClientError } from "../client-error.js";
import type { CallOptions } from "../client-options.js";
import { limits } from "../limits.js";
import type { KeyValue } from "../responses.js";
import type { Kv } from "./kv.js";
import type { Bytes } from "./ops.js";
import { compare, type Op, op } from "./txn.js";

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
  readonly read: (pair: KeyValue) => Old;
  readonly change: Updater<Old, New>;
  readonly write: (value: New) => Bytes;
}

/** See `Kv.updateAll`. @returns the revision at which the keys had the new values */
export async function update<Old, New>(
  kv: Kv,
  { keys, read, change, write }: Update<Old, New>,
  options: CallOptions,
): Promise<number> {
  const gets = keys.map((key) => op.get(key));
  for (let conflicts = 0; ; conflicts++) {
    const { header, results } = await kv.txn({ success: gets }, options);
    const pairs = results.map(({ kvs }) => kvs[0]);
    const values = await change(pairs.map((pair) => pair && read(pair)));
    if (!Array.isArray(values) || values.length !== keys.length) {
      const text = `the function of an update must return a list of ${keys.length} values`;
      throw new ClientError("INVALID_ARGUMENT", text);
    }
    const success = keys.flatMap((key, i): Op[] => {
      const value: Updated<New> = values[i];
      if (value === undefined) return [];
      if (value === DELETE) return [op.delete(key)];
      return [op.put(key, write(value), { ignoreLease: pairs[i] !== undefined })];
    });
    if (success.length === 0) return header.revision;
    const unchanged = keys.map((key, i) =>
      compare.modRevision(key, "=", pairs[i]?.modRevision ?? 0),
    );
    const written = await kv.txn({ compare: unchanged, success }, options);
    if (written.succeeded) return written.header.revision;
    // Rivals that all tried again at once would conflict again, and all but one would fail.
    const waitMs = Math.random() * Math.min(limits.conflictWaitMsMax, 2 ** conflicts);
    await new Promise<void>((resolve) => nodeClock.after(waitMs, resolve));
  }
}
