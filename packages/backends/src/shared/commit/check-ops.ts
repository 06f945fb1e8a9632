import { assert } from "@kvorum/base";
import { COMMIT_OPS_MAX, type Op } from "../../port/port.ts";
import { KEY_BYTES_MAX } from "../limits.ts";

/** Asserts the port's limits. Breaking them is a bug in the caller, so it is no BackendError. */
export function checkOps(ops: readonly Op[]): void {
  assert(ops.length <= COMMIT_OPS_MAX, `a commit has ${ops.length} operations`);
  for (const { key } of ops) checkKeyLength(key.length);
}

export function checkKeyLength(length: number): void {
  if (length === 0 || length > KEY_BYTES_MAX) {
    assert(false, `a key has ${length} bytes; 1 to ${KEY_BYTES_MAX} are allowed`);
  }
}
