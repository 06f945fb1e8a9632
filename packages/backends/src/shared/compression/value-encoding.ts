import type { Engine } from "../../port/port.ts";
import { loadZstd } from "./load-zstd.ts";

/** How a store encodes the values of revisions that it writes. It reads both encodings. */
export type ValueEncoding = (typeof VALUE_SETTINGS.values)[number];

/** The setting that the persistent engines share. */
export const VALUE_SETTINGS = { values: ["plain", "zstd"] } as const;

/**
 * The format version for an engine that writes this encoding: older releases must not open its
 * store.
 * @throws BackendError "ENGINE" if zstd is missing, before a data directory is needlessly upgraded
 */
export function formatOf(values: ValueEncoding): Pick<Engine, "formatVersion"> {
  if (values === "plain") return {};
  loadZstd();
  return { formatVersion: COMPRESSED_FORMAT_VERSION };
}

/** From this version on, a data directory may hold compressed values. */
export const COMPRESSED_FORMAT_VERSION = 3;
