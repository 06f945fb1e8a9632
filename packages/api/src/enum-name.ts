/** The name of a value of a protobuf enum; undefined for a value that the enum doesn't know. */
export function enumName(values: Record<string, number>, value: number): string | undefined {
  return Object.keys(values).find((name) => values[name] === value);
}
