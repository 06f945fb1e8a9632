/**
 * The same number, in V8's form for small integers where it fits. What is read from a Float64Array
 * is not, and would make each field that it is stored in an object of its own, in all instances.
 */
export function asInteger(value: number): number {
  const small = value | 0;
  return small === value ? small : value;
}
