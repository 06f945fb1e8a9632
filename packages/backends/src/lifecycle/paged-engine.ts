import { formatOf, type ValueEncoding } from "../compression/value-encoding.js";
import type { FastEngine, FillingStore } from "../fast-paths.js";
import type { Backend, Engine, OpenOptions } from "../port.js";
import { ownEngine } from "../port-only.js";
import { type KnownFormat, openWithFallback } from "./open-with-fallback.js";

export interface PagedEngineParts<Settings>
  extends Pick<Engine, "name" | "capabilities" | "formatVersion">,
    Required<Pick<FastEngine, "openRemains">>,
    Pick<KnownFormat, "byLibrary" | "library"> {
  /** @throws BackendError "ENGINE" that names the invalid setting */
  readonly settingsOf: (given: Readonly<Record<string, string>>) => Settings;
  /** See `KnownFormat`. */
  readonly open: (options: OpenOptions, settings: Settings) => Promise<Backend>;
  readonly openToFill: (options: OpenOptions, settings: Settings) => Promise<FillingStore>;
}

/** An engine whose store is one file of pages. */
export function pagedEngine<Settings extends { readonly values: ValueEncoding }>(
  parts: PagedEngineParts<Settings>,
  settings: Readonly<Record<string, string>> = {},
): FastEngine {
  const { open, openToFill, byLibrary, library, settingsOf, ...declared } = parts;
  const read = settingsOf(settings);
  const { values } = read;
  const format: KnownFormat = {
    open: (options) => open(options, read),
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
    openToFill: (options) => openToFill(options, read),
  });
}
