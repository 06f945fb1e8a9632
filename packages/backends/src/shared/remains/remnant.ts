import type { Remnant } from "../../port/fast-paths.ts";
import { BackendError } from "../../port/port.ts";
import { CHECKSUM_BYTES, type StoredRecord, unseal } from "../checksum/record-checksum.ts";
import { namesEio } from "../errors/backend-errors.ts";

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

/**
 * Runs a parser on bytes that may be damaged.
 * @returns undefined if they are. A wrong length or offset shows as a RangeError of a buffer.
 */
export function unlessDamaged<Result>(parse: () => Result): Result | undefined {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof RangeError)) requireDamage(error);
    return undefined;
  }
}

/** Throws the error on, unless it means corruption or a bad sector. */
export function requireDamage(error: unknown): void {
  if (error instanceof BackendError && error.code === "CORRUPT") return;
  if (!(error instanceof Error && namesEio(error.message))) throw error;
}
