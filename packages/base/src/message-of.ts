/** What was thrown, in words: the message of an Error, and anything else as text. */
export function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}

/** Like `instanceof Error`, but also true for errors of another realm, such as Node's under Jest. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";
}
