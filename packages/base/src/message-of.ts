/** What was thrown, in words: the message of an Error, and anything else as text. */
export function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}

/** Also of another realm, as Node's own errors are for a program that runs in Jest. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";
}
