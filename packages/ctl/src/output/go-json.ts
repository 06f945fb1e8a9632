import { asBuffer } from "@kvorum/base";

/** What Go's encoding/json would be given: bytes as base64, ids as bigints. */
export type GoJson =
  | null
  | string
  | number
  | bigint
  | boolean
  | Uint8Array
  | readonly GoJson[]
  | { readonly [name: string]: GoJson | undefined };

/** The value as Go's encoding/json writes it; members that are undefined are left out. */
export function goJson(value: GoJson): string {
  if (typeof value === "string") return jsonString(value);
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
  const writeMember = (head: string, member: GoJson): void => {
    write(separator + head);
    writeGoJson(member, write);
    separator = ",";
  };
  if (isArray(value)) {
    write("[");
    for (const member of value) writeMember("", member);
    write("]");
    return;
  }
  write("{");
  for (const [name, member] of Object.entries(value)) {
    if (member !== undefined) writeMember(`${jsonString(name)}:`, member);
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

/** Go escapes what would be unsafe inside HTML, and writes control characters its own way. */
function jsonString(text: string): string {
  return JSON.stringify(text).replace(/[<>&\u2028\u2029]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}
