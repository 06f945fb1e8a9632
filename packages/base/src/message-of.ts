/**
 * The message of a thrown Error, or any other thrown value as text. When all addresses of a host
 * name refuse, Node throws an error with no message; the messages of its inner errors are used
 * then.
 */
export function messageOf(error: unknown): string {
  if (!isError(error)) return String(error);
  const { message, errors } = error as AggregateError;
  return message === "" && Array.isArray(errors) ? errors.map(messageOf).join("; ") : message;
}

/** The stack of a thrown value, followed by the stacks of its causes. */
export function stackOf(error: unknown): string {
  const chain = new Set([error]);
  for (const each of chain) if (isError(each) && each.cause !== undefined) chain.add(each.cause);
  const stacks = [...chain].map((each) => (isError(each) && each.stack) || messageOf(each));
  return stacks.join("\nCaused by: ");
}

/**
 * Like `instanceof Error`, but also true for errors of another realm, such as Node's under Jest.
 */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";
}
