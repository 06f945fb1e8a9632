/**
 * The envelope around every object. Numbers are big-endian.
 *
 *     "KVBK" | format (1) | encrypted (1) | name's length (2) | name | salt (32, if encrypted)
 *     payload, or its AES-256-GCM ciphertext and tag
 *     SHA-256 of all before (32)
 *
 *     payload = header's length (4) | header in JSON | body
 *
 * The bytes of the first line are authenticated too, so an object is valid only under its own name.
 * Each object has its own key, derived from the salt by HKDF, so the nonce can be constant. The
 * checksum distinguishes corruption from a wrong key.
 *
 * Hashing and encryption run synchronously, at about a millisecond per megabyte. Web Crypto would
 * use the thread pool, but it first copies its input on the event loop, and needs several turns.
 */
import { createCipheriv, createDecipheriv, createHash, hkdfSync, randomBytes } from "node:crypto";
import { asBuffer, freeMemory, utf8 } from "@kvorum/base";
import { objectError } from "../backup-error.ts";
import type { BackupKey } from "./key.ts";
import { OWNER_RECORDS } from "./names.ts";

const MAGIC = "KVBK";
/** Format 2 adds the owner record. The other objects keep format 1, which every release reads. */
const formatOf = (name: string) => (name.startsWith(OWNER_RECORDS) ? 2 : 1);
const FIXED_BYTES = 8;
const SALT_BYTES = 32;
const CHECKSUM_BYTES = 32;
const LENGTH_BYTES = 4;
const TAG_BYTES = 16;
const NONCE = new Uint8Array(12);

export interface Content<Header> {
  readonly header: Header;
  readonly body: Buffer;
}

/** Wraps an object in its envelope, and encrypts it if there is a key. */
export function seal(
  name: string,
  { header, body }: { readonly header: object; readonly body: readonly Uint8Array[] },
  key: BackupKey | undefined,
): Buffer {
  const fixed = Buffer.from(`${MAGIC}\0\0\0\0`);
  fixed[4] = formatOf(name);
  fixed[5] = key === undefined ? 0 : 1;
  fixed.writeUInt16BE(Buffer.byteLength(name), 6);
  const head = Buffer.concat([fixed, utf8(name), randomBytes(key === undefined ? 0 : SALT_BYTES)]);
  const json = utf8(JSON.stringify(header));
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(json.length);
  const plain = [length, json, ...body];
  const encrypted = key && encrypt(key, head, plain);
  const bytes = Buffer.concat([head, ...(encrypted ?? plain), Buffer.alloc(CHECKSUM_BYTES)]);
  encrypted?.forEach(freeMemory);
  bytes.set(checksumOf(bytes), bytes.length - CHECKSUM_BYTES);
  return bytes;
}

/** @throws BackupError "ALTERED" | "FOREIGN" | "KEY" | "VERSION" */
export function unseal(
  name: string,
  stored: Uint8Array,
  key: BackupKey | undefined,
): Content<unknown> {
  const bytes = asBuffer(stored);
  const { headBytes, isEncrypted } = checkEnvelope(name, bytes);
  let payload = bytes.subarray(headBytes, -CHECKSUM_BYTES);
  if (key === undefined) {
    if (isEncrypted) throw objectError("KEY", name, "is encrypted: give --backup-key-file");
  } else {
    // A plain object is refused, or anybody who can write to the target could substitute one.
    if (!isEncrypted) throw objectError("KEY", name, "is not encrypted, but a key was given");
    const plain = decrypt(key, bytes.subarray(0, headBytes), payload);
    if (!plain) throw objectError("KEY", name, "was encrypted with another key, or is forged");
    payload = plain;
  }
  try {
    const end = LENGTH_BYTES + payload.readUInt32BE(0);
    if (end > payload.length) throw new RangeError("the header is longer than the object");
    const header: unknown = JSON.parse(payload.toString("utf8", LENGTH_BYTES, end));
    return { header, body: payload.subarray(end) };
  } catch {
    throw objectError("ALTERED", name, "has an invalid header");
  }
}

function checkEnvelope(
  name: string,
  bytes: Buffer,
): { readonly headBytes: number; readonly isEncrypted: boolean } {
  if (bytes.length < FIXED_BYTES + CHECKSUM_BYTES) throw objectError("ALTERED", name, "is cut off");
  if (bytes.toString("latin1", 0, MAGIC.length) !== MAGIC) {
    throw objectError("FOREIGN", name, "was not written by a Kvorum backup");
  }
  if (!checksumOf(bytes).equals(bytes.subarray(-CHECKSUM_BYTES))) {
    throw objectError("ALTERED", name, "was altered: its checksum is wrong");
  }
  if (bytes[4] !== formatOf(name) || bytes[5]! > 1) {
    throw objectError("VERSION", name, `has format ${bytes[4]}.${bytes[5]}: use a newer Kvorum`);
  }
  const nameEnd = FIXED_BYTES + bytes.readUInt16BE(6);
  const written = bytes.toString("utf8", FIXED_BYTES, nameEnd);
  if (written !== name) {
    const shown = written.slice(0, 200).replaceAll(/[^ -~]/g, "?");
    throw objectError("FOREIGN", name, `is foreign: it was written as ${shown}`);
  }
  const isEncrypted = bytes[5] === 1;
  return { headBytes: nameEnd + (isEncrypted ? SALT_BYTES : 0), isEncrypted };
}

function checksumOf(object: Buffer): Buffer {
  return createHash("sha256").update(object.subarray(0, -CHECKSUM_BYTES)).digest();
}

function encrypt(secret: BackupKey, head: Buffer, plain: readonly Uint8Array[]): Buffer[] {
  const cipher = createCipheriv("aes-256-gcm", keyFor(secret, head), NONCE).setAAD(head);
  return [...plain.map((piece) => cipher.update(piece)), cipher.final(), cipher.getAuthTag()];
}

/** @returns undefined unless the payload is authentic */
function decrypt(secret: BackupKey, head: Buffer, payload: Buffer): Buffer | undefined {
  if (payload.length < TAG_BYTES) return undefined;
  const decipher = createDecipheriv("aes-256-gcm", keyFor(secret, head), NONCE);
  decipher.setAAD(head).setAuthTag(payload.subarray(-TAG_BYTES));
  const plain = decipher.update(payload.subarray(0, -TAG_BYTES));
  try {
    decipher.final();
    return plain;
  } catch {
    return undefined;
  }
}

function keyFor(secret: BackupKey, head: Buffer): Buffer {
  const salt = head.subarray(-SALT_BYTES);
  return Buffer.from(hkdfSync("sha256", secret, salt, "kvorum backup 1", 32));
}
