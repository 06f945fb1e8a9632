// The console that members and `kvorumctl ui` serve: packages/ui, as files for browsers.
import { join } from "node:path";
import { build } from "vite";
import { root } from "./state.mjs";

export { consoleFiles } from "./state.mjs";

/** @returns the bundler's output, for the list of licences */
export async function buildConsole() {
  const { output } = await build({
    root: join(root, "packages", "ui"),
    logLevel: "warn",
    // Nobody reads the sizes.
    build: { reportCompressedSize: false, rolldownOptions: { checks: { pluginTimings: false } } },
  });
  return output;
}
