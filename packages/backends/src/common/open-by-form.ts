import { type Backend, BackendError, type Engine, type OpenOptions } from "../port.js";

export interface KnownForm {
  /** @throws BackendError "ENGINE" when the files are not in the form that is known */
  open(options: OpenOptions): Promise<Backend>;
  /** The same stores, through the calls of the library alone; loaded when it is needed. */
  byLibrary(): Promise<{ readonly engine: Engine }>;
  /** What to call the library. */
  readonly library: string;
  /** What followed the engine's name; the other engine gets it, too. */
  readonly settings?: Readonly<Record<string, string>>;
}

/**
 * Opens a store whose files are written by a library but read directly by Kvorum, which takes a
 * fraction of the time. Another version of the library may write a different format. Then the
 * library does the reading, and this is logged.
 * @throws BackendError "ENGINE" with the remedy, when the library can't read them either
 */
export async function openByForm(options: OpenOptions, form: KnownForm): Promise<Backend> {
  const { directory, warn } = options;
  try {
    return await form.open(options);
  } catch (error) {
    if (!(error instanceof BackendError && error.code === "ENGINE")) throw error;
    const { engine } = await form.byLibrary();
    const configured = engine.configure?.(form.settings ?? {}) ?? engine;
    const store = await configured.open(options).catch(() => undefined);
    if (store === undefined) throw error;
    warn?.(
      `${directory} is not in the form that Kvorum reads by itself, so ${form.library} does it, ` +
        "which takes longer; a member that takes its place, in a new directory, may have that form",
    );
    return store;
  }
}
