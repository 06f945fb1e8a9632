/**
 * The same number, as a V8 small integer if it fits. A number read from a Float64Array is not in
 * that form: storing it in a field would make V8 box that field in every instance.
 */
export function asInteger(value: number): number {
  const small = value | 0;
  return small === value ? small : value;
}
