import { createSecretKey, type KeyObject } from "node:crypto";
import { decodeText, type FileSystem, messageOf } from "@kvorum/base";
import { BackupError } from "../backup-error.ts";

/** The secret from which each object's key is derived. Logging a `KeyObject` doesn't reveal it. */
export type BackupKey = KeyObject;

const HEX = /^[0-9a-f]{64}$/i;
const BASE64 = /^[\w+/-]{43}=?$/;
const REMEDY = "make one with: openssl rand -hex 32";

/**
 * Reads 32 bytes written as hex or base64. A passphrase is refused, because the key derivation is
 * fast and would make guessing cheap.
 * @throws BackupError "KEY", which never quotes the file's content
 */
export async function readKeyFile(fs: FileSystem, path: string): Promise<BackupKey> {
  const refuse = (problem: string, cause?: unknown) =>
    new BackupError("KEY", `--backup-key-file ${problem}`, { cause });
  const bytes = await fs.readFile(path).catch((cause: unknown) => {
    const isKey = HEX.test(path) || (BASE64.test(path) && path.endsWith("="));
    if (isKey) throw refuse("seems to be the key itself: give the path of a file that holds it");
    throw refuse(`${path} can't be read: ${messageOf(cause)}`, cause);
  });
  const decoded = decodeText(bytes);
  const text = decoded.kind === "text" ? decoded.text.trim() : "";
  if (!HEX.test(text) && !BASE64.test(text)) {
    throw refuse(`${path} must hold 32 random bytes as hex or base64; ${REMEDY}`);
  }
  return importKey(Buffer.from(text, HEX.test(text) ? "hex" : "base64"));
}

export function importKey(secret: Uint8Array): BackupKey {
  return createSecretKey(secret);
}
