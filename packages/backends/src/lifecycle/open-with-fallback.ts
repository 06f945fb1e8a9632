import { existsSync, readdirSync } from "node:fs";
import { type Backend, BackendError, type Engine, type OpenOptions } from "../port.js";

/** Who scans and checks a store's files: Kvorum's own readers in `format/`, or the library. */
export const READER_SETTINGS = { reader: ["direct", "library"] } as const;

export interface KnownFormat {
  /** @throws BackendError "ENGINE" if the files are not in the known format */
  open(options: OpenOptions): Promise<Backend>;
  /** Lazily loads the fallback engine, which opens the same stores through the library's API. */
  byLibrary(): Promise<{ readonly engine: Engine }>;
  /** The library's name, for the warning. */
  readonly library: string;
  /** The engine's validated settings. The fallback gets all but `reader`. */
  readonly settings?: Readonly<Record<string, string>>;
}

/**
 * Opens a store whose files are written by a library but read directly by Kvorum, which takes a
 * fraction of the time. Another version of the library may write a different format. Then the
 * library does the reading, and this is logged. The setting `reader=library` asks for that.
 * @throws BackendError "ENGINE" with the remedy, when the library can't read them either
 */
export async function openWithFallback(
  options: OpenOptions,
  format: KnownFormat,
): Promise<Backend> {
  const { directory, warn } = options;
  const { reader, ...settings } = format.settings ?? {};
  const loadFallback = async (): Promise<Engine> => {
    const { engine } = await format.byLibrary();
    return engine.configure?.(settings) ?? engine;
  };
  if (reader === "library") {
    // A store that the fallback had created might never be readable directly.
    const isNew = !existsSync(directory) || readdirSync(directory).length === 0;
    if (isNew) await (await format.open(options)).close();
    return (await loadFallback()).open(options);
  }
  try {
    return await format.open(options);
  } catch (error) {
    if (!(error instanceof BackendError && error.code === "ENGINE")) throw error;
    // If the library fails too, the first error is the one that names the remedy.
    const store = await (await loadFallback()).open(options).catch(() => undefined);
    if (store === undefined) throw error;
    warn?.(
      `${directory} has a file format that Kvorum's own reader does not know, so scans use ` +
        `${format.library} and are slower. Replacing the member may give it the usual format`,
    );
    return store;
  }
}
