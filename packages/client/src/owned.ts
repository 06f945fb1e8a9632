// A call takes its arguments when it is made, so the caller may reuse them at once. A single request
// is encoded by then. Whatever reads an argument later must first make a copy with these functions.
import { asBuffer, lastingCopy } from "@kvorum/base";

/** Copies bytes. Any other value stays as it is, so that its first use can refuse it. */
export function owned<Value>(value: Value): Value {
  return ArrayBuffer.isView(value) ? (lastingCopy(asBuffer(value as never)) as Value) : value;
}

/** Copies an object, and the bytes among its fields. */
export function ownedFields<Fields extends object>(fields: Fields): Fields {
  const copy = { ...fields };
  for (const name in copy) copy[name] = owned(copy[name]);
  return copy;
}
