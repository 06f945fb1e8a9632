import { formatOf, VALUE_SETTINGS, type ValueEncoding } from "../compression/value-encoding.js";
import { readSettings } from "../define/settings.js";
import type { FastEngine, FillingStore } from "../fast-paths.js";
import type { Backend, Engine, OpenOptions } from "../port.js";
import { ownEngine } from "../port-only.js";
import { type KnownFormat, openWithFallback, READER_SETTINGS } from "./open-with-fallback.js";

export interface PagedEngineParts
  extends Pick<Engine, "name" | "capabilities" | "formatVersion">,
    Required<Pick<FastEngine, "openRemains">>,
    Pick<KnownFormat, "byLibrary" | "library"> {
  /** See `KnownFormat`. */
  readonly open: (options: OpenOptions, values: ValueEncoding) => Promise<Backend>;
  readonly openToFill: (options: OpenOptions, values: ValueEncoding) => Promise<FillingStore>;
}

/** An engine whose store is one file of pages, with the settings `values` and `reader`. */
export function pagedEngine(
  parts: PagedEngineParts,
  settings: Readonly<Record<string, string>> = {},
): FastEngine {
  const { open, openToFill, byLibrary, library, ...declared } = parts;
  const { values } = readSettings({ ...VALUE_SETTINGS, ...READER_SETTINGS }, settings);
  const format: KnownFormat = {
    open: (options) => open(options, values),
    byLibrary,
    library,
    settings,
  };
  return ownEngine<FastEngine>({
    ...declared,
    ...formatOf(values),
    takesCompressed: values === "zstd",
    configure: (given) => pagedEngine(parts, given),
    open: (options) => openWithFallback(options, format),
    openToFill: (options) => openToFill(options, values),
  });
}
