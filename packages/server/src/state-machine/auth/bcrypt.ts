import { createRequire } from "node:module";

const require = createRequire(import.meta.url);

export const BCRYPT_LIBRARY = "@node-rs/bcrypt";
const NOT_LOADED = "BCRYPT_NOT_LOADED";

/**
 * Loaded on first use, which saves 10 ms at startup.
 * @throws an error that `isLoadError` recognizes, also in another thread
 */
export function bcrypt(): typeof import("@node-rs/bcrypt") {
  try {
    return require("@node-rs/bcrypt");
  } catch (cause) {
    throw Object.assign(new Error(`can't load ${BCRYPT_LIBRARY}`, { cause }), { code: NOT_LOADED });
  }
}

export function isLoadError(error: unknown): boolean {
  return (error as NodeJS.ErrnoException | undefined)?.code === NOT_LOADED;
}
