/**
 * What was thrown, in words: the message of an Error, and anything else as text. Where all addresses of a
 * name refuse, Node throws an error without a message: then those of its parts.
 */
export function messageOf(error: unknown): string {
  if (!isError(error)) return String(error);
  const { message, errors } = error as AggregateError;
  return message === "" && Array.isArray(errors) ? errors.map(messageOf).join("; ") : message;
}

/** Like `instanceof Error`, but also true for errors of another realm, such as Node's under Jest. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";
}
