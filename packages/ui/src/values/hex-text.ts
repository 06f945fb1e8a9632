import type { Bytes } from "../api/bytes.ts";
import { plainTextOf } from "./plain-text.ts";

/** Editable hex, "00 ff 41", with sixteen bytes per line. */
export function hexOfBytes(bytes: Bytes): string {
  const pairs = [...bytes].map((c) => c.charCodeAt(0).toString(16).padStart(2, "0"));
  return pairs
    .map((pair, i) => (i % 16 === 15 ? `${pair}\n` : `${pair} `))
    .join("")
    .trimEnd();
}

/** Undefined for a text that is not made of pairs of hexadecimal digits. */
export function bytesOfHex(text: string): Bytes | undefined {
  const digits = text.replaceAll(/\s/g, "");
  if (!/^([0-9a-f]{2})*$/i.test(digits)) return undefined;
  return (digits.match(/../g) ?? [])
    .map((pair) => String.fromCharCode(Number.parseInt(pair, 16)))
    .join("");
}

/** A value for the editor: as text, or as hex if it is binary. */
export function textOfValue(value: Bytes): string {
  return plainTextOf(value) ?? hexOfBytes(value);
}
