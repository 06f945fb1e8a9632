import { readFileSync, statSync } from "node:fs";
import { decodePem, messageOf, type PemContent } from "@kvorum/base";
import { asTrustAnchors, DirectTrust } from "@kvorum/base/node";
import type { TlsConfig } from "../config/config.ts";
import type { Logger } from "../observe/logger.ts";

/**
 * Files that are read again when their mtime, size or inode changes. Synchronous, because a
 * handshake can't wait at the point where it needs the certificates. The files are small, and a
 * check costs one stat per file.
 */
export class WatchedFiles {
  readonly #paths: readonly string[];
  #signature: string | undefined;

  /**
   * @param tls generated files are not watched. Only a start changes them, and they lie on the data
   *   disk, which may hang.
   */
  constructor(paths: readonly (string | undefined)[], tls?: Pick<TlsConfig, "autoTls">) {
    this.#paths = tls?.autoTls ? [] : paths.filter((path) => path !== undefined);
  }

  /** Whether any of the files changed since the last call; true on the first. @throws ENOENT */
  haveChanged(): boolean {
    const signature = this.#paths.map(signatureOf).join("|");
    if (signature === this.#signature) return false;
    this.#signature = signature;
    return true;
  }

  /** Makes the next `haveChanged` true, after the new contents proved unusable. */
  forget(): void {
    this.#signature = undefined;
  }
}

function signatureOf(path: string): string {
  const { mtimeMs, size, ino } = statSync(path);
  return `${path}:${mtimeMs}:${size}:${ino}`;
}

/** The whole file, with etcd's message where there is none. @throws Error */
export function readConfiguredFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    throw new Error(`open ${path}: no such file or directory`, { cause: error });
  }
}

/** A PEM file as OpenSSL reads it, see `decodePem`. @throws Error that names the file and the remedy */
export function readPemFile(path: string, wanted: PemContent): Buffer {
  const decoded = decodePem(readConfiguredFile(path), wanted);
  if (decoded.kind === "pem") return decoded.bytes;
  throw new Error(`${path} ${decoded.message}`);
}

/** The certificates of a CA file, roots or not. */
export interface Authorities {
  /** For Node's option `ca`; undefined: Node's own authorities. */
  readonly ca: Buffer | undefined;
  readonly trust: DirectTrust;
}

/** @throws as `readPemFile` */
export function readAuthorities(path: string | undefined, logger: Logger | undefined): Authorities {
  if (path === undefined) return { ca: undefined, trust: new DirectTrust(undefined) };
  const pem = readPemFile(path, "certificate");
  try {
    const ca = asTrustAnchors(pem, (text) =>
      logger?.warn("trusting only the intact certificates of a CA file", {
        error: `${path} ${text}`,
      }),
    );
    return { ca, trust: new DirectTrust(pem) };
  } catch (cause) {
    throw new Error(`${path} ${messageOf(cause)}`, { cause });
  }
}
