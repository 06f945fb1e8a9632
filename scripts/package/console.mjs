// The console that members and `kvorumctl ui` serve: packages/ui, as files for browsers.
import { join } from "node:path";
import { build } from "vite";
import { workspace } from "./plugins.mjs";
import { root } from "./state.mjs";

export { consoleFiles } from "./state.mjs";

/** @returns what it was bundled of, for the licences */
export async function buildConsole() {
  const { output } = await build({
    root: join(root, "packages", "ui"),
    logLevel: "warn",
    // A fresh clone has no build yet, so Vite's own resolver would not find `@kvorum/…`.
    plugins: [{ ...workspace(root, ".ts"), enforce: "pre" }],
    // Nobody reads the sizes.
    build: { reportCompressedSize: false, rolldownOptions: { checks: { pluginTimings: false } } },
  });
  return output;
}
