import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { messageOf, systemCode } from "@kvorum/base";
import { crc32c } from "@kvorum/base/checksum";
import { BackendError } from "../../port/port.js";
import { toBackendError } from "../errors/backend-errors.js";
import { DirectZstd } from "./direct-zstd.js";
import { zlibZstd } from "./zlib-zstd.js";
import type { Zstd } from "./zstd.js";

/** A thread has its libraries once, whatever stores it serves. */
let loaded: Zstd | undefined;

/**
 * This thread's zstd with Kvorum's dictionary. The first call opens files, and takes some 10 ms.
 * @param warn called if only the slow implementation is available
 * @throws BackendError "ENGINE" that says what to install; "IO" if file descriptors have run out
 */
export function loadZstd(warn?: (message: string) => void): Zstd {
  loaded ??= quickestZstd(readDictionary());
  if (!(loaded instanceof DirectZstd)) warn?.(SLOW);
  return loaded;
}

const INSTALL = '"npm install --include=optional"';

const SLOW =
  "can't call zstd through the library koffi, so compressed values take several times as long; " +
  `if koffi is missing, run ${INSTALL}`;

function quickestZstd(dictionary: Buffer): Zstd {
  try {
    return new DirectZstd(dictionary);
  } catch (cause) {
    // Throws if descriptors are short, of which a loader says only that it found nothing.
    readDictionary();
    const zstd = zlibZstd(dictionary);
    if (zstd !== undefined) return zstd;
    const [reason] = messageOf(cause).split("\n", 1);
    const text =
      `compressed values need zstd, which Node ${process.versions.node} can't load here (${reason}): ` +
      `use the newest Node 22 or 24, or install the system's libzstd and run ${INSTALL}`;
    throw new BackendError("ENGINE", text, { cause });
  }
}

/** Values compressed with a corrupt dictionary could not be read with an intact one. */
const DICTIONARY_CHECKSUM = 0xa4f10dd7;

/** It is part of format version 3: never change it. @throws BackendError "ENGINE" | "IO" */
export function readDictionary(): Buffer {
  const path = fileURLToPath(new URL("../../../dictionaries/kubernetes.zdict", import.meta.url));
  let reason = "it is corrupt";
  try {
    const dictionary = readFileSync(path);
    if (crc32c(dictionary) === DICTIONARY_CHECKSUM) return dictionary;
  } catch (error) {
    if (/^E[MN]FILE$/.test(systemCode(error) ?? "")) throw toBackendError(error, path);
    reason = messageOf(error);
  }
  const text = `can't use the dictionary ${path} (${reason}): install Kvorum again`;
  throw new BackendError("ENGINE", text);
}
