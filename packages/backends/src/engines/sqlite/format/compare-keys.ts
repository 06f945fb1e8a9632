/** The location of a key: [keyStart, valueStart) of `bytes`. */
export interface KeyPlace {
  readonly bytes: Buffer;
  readonly keyStart: number;
  readonly valueStart: number;
}

/**
 * Compares keys in SQLite's blob order: negative, 0 or positive. Done in JavaScript, because keys
 * are short and a native call costs more than the comparison.
 */
export function compareKeys(left: KeyPlace, right: KeyPlace): number {
  const { bytes: leftBytes, keyStart: leftStart } = left;
  const { bytes: rightBytes, keyStart: rightStart } = right;
  const leftLength = left.valueStart - leftStart;
  const rightLength = right.valueStart - rightStart;
  const common = Math.min(leftLength, rightLength);
  for (let i = 0; i < common; i++) {
    const difference = leftBytes[leftStart + i]! - rightBytes[rightStart + i]!;
    if (difference !== 0) return difference;
  }
  return leftLength - rightLength;
}
