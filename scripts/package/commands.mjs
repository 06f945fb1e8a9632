// The executables of the package.
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rolldown } from "rolldown";
import { refuseOldNode } from "../refuse-old-node.mjs";
import { lineTables, WITH_MAPS } from "./line-tables.mjs";
import { forCodeCache, lazyRequires, scriptsByPlace, workspace } from "./plugins.mjs";
import { draft, root } from "./state.mjs";

const COMMANDS = {
  kvorum: { source: "packages/server/src/main", run: "long" },
  kvorumctl: { source: "packages/ctl/src/kvorumctl", run: "short" },
  kvorumutl: { source: "packages/ctl/src/kvorumutl", run: "short" },
};

/**
 * Bundles each command separately. All that it needs at its start is then one file, which has one
 * code cache and no calls between modules.
 */
export async function bundleCommands(options) {
  for (const folder of ["bin", "commands"]) mkdirSync(join(draft, folder));
  writeFileSync(join(draft, "commands", "package.json"), '{ "type": "commonjs" }\n');
  const launcher = join(root, "scripts", "package", "launcher");
  for (const name of readdirSync(launcher).filter((name) => name.endsWith(".cjs"))) {
    copyFileSync(join(launcher, name), join(draft, name));
  }
  const outputs = await Promise.all(
    Object.entries(COMMANDS).map(([name, command]) => bundleCommand(options, name, command)),
  );
  writeCommand("kvorum-bench", "bench/src/main", 'import("../kvorum-bench.js");');
  return outputs.flat();
}

async function bundleCommand(options, name, { source, run }) {
  const bundle = await rolldown({
    ...options,
    input: { [name]: join(root, `${source}.ts`) },
    plugins: [
      workspace(root, ".ts"),
      scriptsByPlace(root),
      lazyRequires(),
      lineTables(),
      forCodeCache(),
    ],
  });
  const { output } = await bundle.write({
    ...WITH_MAPS,
    dir: join(draft, "commands"),
    format: "cjs",
    // Comments would cost memory, since V8 keeps the source text.
    comments: false,
    entryFileNames: "[name]-[hash].js",
    // One file has all that a start needs, including code shared with chunks that load later.
    codeSplitting: { groups: [{ name: "start", tags: ["$initial"] }] },
    chunkFileNames: `${name}-[name]-[hash].js`,
  });
  const { fileName } = output.find(({ isEntry }) => isEntry);
  writeCommand(name, source, `require("../start.cjs").start("${fileName}", "${run}");`);
  return output;
}

/** Writes an executable. Its shell header, which sets Node's flags, is copied from the workspace's. */
function writeCommand(name, source, code) {
  const workspaces = join(root, source, "..", "..", "bin", `${name}.js`);
  const [head] = /^#!.*\n(":" \/\*\n(?:.*\n)*?\*\/;\n)?/.exec(readFileSync(workspaces, "utf8"));
  const text = `${head}(${refuseOldNode})();\n${code}\n`;
  writeFileSync(join(draft, "bin", `${name}.cjs`), text, { mode: 0o755 });
}
