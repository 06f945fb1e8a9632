import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { messageOf, systemCode } from "@kvorum/base";
import { crc32c } from "@kvorum/base/checksum";
import { BackendError } from "../../port/port.ts";
import { toBackendError } from "../errors/backend-errors.ts";
import { nativeError } from "../os/native-library.ts";
import { Zstd } from "./zstd.ts";

/** A thread has its libraries once, whatever stores it serves. */
let loaded: Zstd | undefined;

/**
 * This thread's zstd with Kvorum's dictionary. The first call opens files, and takes some 10 ms.
 * @throws BackendError "ENGINE" if the installation is broken; "IO" if file descriptors have run out
 */
export function loadZstd(): Zstd {
  if (loaded !== undefined) return loaded;
  const dictionary = readDictionary();
  try {
    loaded = new Zstd(dictionary);
  } catch (cause) {
    // Throws if descriptors are short, of which a loader says only that it found nothing.
    readDictionary();
    throw nativeError("koffi", cause);
  }
  return loaded;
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
