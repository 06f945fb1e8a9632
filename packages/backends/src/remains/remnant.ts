import { CHECKSUM_BYTES, type StoredRecord, unseal } from "../checksum/record-checksum.js";
import { namesEio } from "../errors/backend-errors.js";
import { BackendError, type Bucket } from "../port.js";

/**
 * What a damaged store still has. The receiver may keep the bytes.
 * - "record": an intact record.
 * - "damaged": a record with a wrong checksum. Any byte of its key and its value may be wrong.
 * - "gap": a place that can't be read, which may have held any number of records.
 */
export type Remnant =
  | { readonly kind: "record" | "damaged"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly kind: "gap" };

/** A store that is read past its damage. Records may also be missing without a gap. */
export interface Remains {
  /** In key order. @throws BackendError for a failure that is no damage, such as EMFILE */
  read(bucket: Bucket): AsyncIterable<Remnant> | Iterable<Remnant>;
  close(): Promise<void> | void;
}

export const GAP: Remnant = { kind: "gap" };

/** Checks a stored record, whose bytes it keeps. */
export function remnantOf(record: StoredRecord): Remnant {
  const { key, stored } = record;
  try {
    return { kind: "record", key, value: unseal(record) };
  } catch (error) {
    requireDamage(error);
    return { kind: "damaged", key, value: stored.subarray(0, -CHECKSUM_BYTES) };
  }
}

/** Throws the error on, unless it means corruption or a bad sector. */
export function requireDamage(error: unknown): void {
  if (error instanceof BackendError && error.code === "CORRUPT") return;
  if (!(error instanceof Error && namesEio(error.message))) throw error;
}
