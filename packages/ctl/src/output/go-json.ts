import { asBuffer } from "@kvorum/base";

/** What Go's encoding/json would be given: bytes as base64, ids as bigints. */
export type GoJson =
  | null
  | string
  | number
  | bigint
  | boolean
  | Uint8Array
  // Returns the JSON text of a value, when it is its turn to be written.
  | (() => string)
  | readonly GoJson[]
  | { readonly [name: string]: GoJson | undefined };

/** The value as Go's encoding/json writes it; members that are undefined are left out. */
export function goJson(value: GoJson): string {
  if (typeof value === "string") return jsonString(value);
  if (typeof value === "function") return value();
  if (value === null || typeof value !== "object") return String(value);
  if (value instanceof Uint8Array) return `"${asBuffer(value).toString("base64")}"`;
  const pieces: string[] = [];
  writeGoJson(value, (piece) => pieces.push(piece));
  return pieces.join("");
}

/** The same in chunks, for output that may exceed a string's limit of 512 MB. */
export function writeGoJson(value: GoJson, write: (piece: string) => void): void {
  if (value === null || typeof value !== "object" || value instanceof Uint8Array) {
    write(goJson(value));
    return;
  }
  let separator = "";
  if (isArray(value)) {
    write("[");
    for (const member of value) {
      write(separator);
      writeGoJson(member, write);
      separator = ",";
    }
    write("]");
    return;
  }
  write("{");
  for (const name in value) {
    const member = value[name];
    if (member === undefined) continue;
    write(`${separator}${jsonString(name)}:`);
    writeGoJson(member, write);
    separator = ",";
  }
  write("}");
}

/** A member with `omitempty`: zero, false, empty text, bytes and lists are left out. */
export function omitEmpty<T extends GoJson | undefined>(value: T): T | undefined {
  if (value === undefined || value === null || value === false) return undefined;
  if (value === 0 || value === 0n || value === "") return undefined;
  if (value instanceof Uint8Array || Array.isArray(value)) {
    return value.length === 0 ? undefined : value;
  }
  return value;
}

function isArray(value: GoJson): value is readonly GoJson[] {
  return Array.isArray(value);
}

/** Needs no escapes, like the names of all members. */
const WORD = /^\w*$/;

/** Go escapes what would be unsafe inside HTML, and writes control characters its own way. */
function jsonString(text: string): string {
  if (WORD.test(text)) return `"${text}"`;
  return JSON.stringify(text).replace(/[<>&\u2028\u2029]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}
