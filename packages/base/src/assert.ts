/** A broken invariant. The process's state can no longer be trusted, so nothing may catch it. */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/**
 * Stays on in production. Throws `InvariantError` when `condition` is false; the process is meant
 * to end with it, because acknowledging further requests from a broken state loses data.
 * @param message what should have held, with the values that broke it
 */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}

/**
 * For checks that run for every entry or request. `assert` would build its message every time, and
 * formatting numbers costs more than the check.
 */
export function violated(message: string): never {
  throw new InvariantError(message);
}

/**
 * For catch-all handlers that log an error or respond with it: rethrows a broken invariant, which
 * nobody may handle.
 */
export function rethrowInvariant(error: unknown): void {
  if (error instanceof InvariantError) throw error;
}

/** The default branch of an exhaustive switch: a compile error when a case is missing. */
export function unreachable(value: never): never {
  throw new InvariantError(`unexpected value: ${String(value)}`);
}
