import type { FastEngine, FillingStore } from "../../port/fast-paths.ts";
import type { Backend, Engine, OpenOptions } from "../../port/port.ts";
import { ownEngine } from "../../port/port-only.ts";
import { formatOf, type ValueEncoding } from "../compression/value-encoding.ts";
import { openWithReader, type Readers } from "../settings/reader.ts";

export interface PagedEngineParts<Settings>
  extends Pick<Engine, "name" | "capabilities" | "formatVersion">,
    Required<Pick<FastEngine, "openRemains">>,
    Pick<Readers, "byLibrary"> {
  /** @throws BackendError "ENGINE" that names the invalid setting */
  readonly settingsOf: (given: Readonly<Record<string, string>>) => Settings;
  /** See `Readers.openDirect`. */
  readonly open: (options: OpenOptions, settings: Settings) => Promise<Backend>;
  readonly openToFill: (options: OpenOptions, settings: Settings) => Promise<FillingStore>;
}

/** An engine whose store is one file of pages. */
export function pagedEngine<Settings extends { readonly values: ValueEncoding }>(
  parts: PagedEngineParts<Settings>,
  settings: Readonly<Record<string, string>> = {},
): FastEngine {
  const { open, openToFill, byLibrary, settingsOf, ...declared } = parts;
  const read = settingsOf(settings);
  const { values } = read;
  const readers: Readers = { openDirect: (options) => open(options, read), byLibrary, settings };
  return ownEngine<FastEngine>({
    ...declared,
    ...formatOf(values),
    takesCompressed: values === "zstd",
    configure: (given) => pagedEngine(parts, given),
    open: (options) => openWithReader(options, readers),
    openToFill: (options) => openToFill(options, read),
  });
}
