import { createHash } from "node:crypto";

/** V8 hashes a longer string by its length alone. Source: String::kMaxHashCalcLength. */
const HASHED_LENGTH_MAX = 16_383;

/**
 * The key to use in a `Map`. Very long keys are hashed: those of equal length would otherwise all
 * collide, and each lookup would compare with all of them.
 */
export function mapKeyOf(key: string): string {
  if (key.length <= HASHED_LENGTH_MAX) return key;
  // No key has this character: keys have one character a byte.
  return `\u0100${createHash("sha256").update(key, "latin1").digest("base64")}`;
}
