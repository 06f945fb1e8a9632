import { createRequire } from "node:module";

const require = createRequire(import.meta.url);

/** Loaded on first use, which saves 10 ms at startup. */
export function bcrypt(): typeof import("@node-rs/bcrypt") {
  return require("@node-rs/bcrypt");
}
