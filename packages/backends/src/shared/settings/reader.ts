import { existsSync, readdirSync } from "node:fs";
import type { Backend, Engine, OpenOptions } from "../../port/port.ts";

/** Who scans and checks a store's files: Kvorum's own readers in `format/`, or the library. */
export const READER_SETTINGS = { reader: ["direct", "library"] } as const;

/** The two ways to open an engine's stores. */
export interface Readers {
  /** @throws BackendError "ENGINE" if the files are not in the format that Kvorum reads */
  openDirect(options: OpenOptions): Promise<Backend>;
  /** Lazily loads the engine that opens the same stores through the library's API alone. */
  byLibrary(): Promise<{ readonly engine: Engine }>;
  /** The engine's validated settings. The library's engine gets all but `reader`. */
  readonly settings: Readonly<Record<string, string>>;
}

/** Opens a store with the reader that the setting `reader` names. */
export async function openWithReader(options: OpenOptions, readers: Readers): Promise<Backend> {
  const { directory } = options;
  const { reader, ...settings } = readers.settings;
  if (reader !== "library") return readers.openDirect(options);
  // A store that the library's engine had created might never be readable directly.
  const isNew = !existsSync(directory) || readdirSync(directory).length === 0;
  if (isNew) await (await readers.openDirect(options)).close();
  const { engine } = await readers.byLibrary();
  return (engine.configure?.(settings) ?? engine).open(options);
}
