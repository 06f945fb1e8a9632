// The executables of the package.
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rolldown } from "rolldown";
import { refuseOldNode } from "../refuse-old-node.mjs";
import { lineTables, WITH_MAPS } from "./line-tables.mjs";
import { forKeptCode, lazyRequires, scriptsByPlace, workspace } from "./plugins.mjs";
import { draft, root } from "./state.mjs";

const COMMANDS = {
  kvorum: { source: "packages/server/src/main", run: "long" },
  kvorumctl: { source: "packages/ctl/src/kvorumctl", run: "short" },
  kvorumutl: { source: "packages/ctl/src/kvorumutl", run: "short" },
};

/**
 * Each command is bundled by itself: what a command always needs is one file, whose code V8 can keep,
 * and no call goes from file to file.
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
      forKeptCode(),
    ],
  });
  const { output } = await bundle.write({
    ...WITH_MAPS,
    dir: join(draft, "commands"),
    format: "cjs",
    // A process keeps the text of its code in memory.
    comments: false,
    entryFileNames: "[name]-[hash].js",
    // All that a start needs in one file, also what is shared with code that is loaded later.
    codeSplitting: { groups: [{ name: "start", tags: ["$initial"] }] },
    chunkFileNames: `${name}-[name]-[hash].js`,
  });
  const { fileName } = output.find(({ isEntry }) => isEntry);
  writeCommand(name, source, `require("../start.cjs").start("${fileName}", "${run}");`);
  return output;
}

/** An executable begins as that of the workspace does, which starts Node with its flags. */
function writeCommand(name, source, code) {
  const workspaces = join(root, source, "..", "..", "bin", `${name}.js`);
  const [head] = /^#!.*\n(":" \/\*\n(?:.*\n)*?\*\/;\n)?/.exec(readFileSync(workspaces, "utf8"));
  const text = `${head}(${refuseOldNode})();\n${code}\n`;
  writeFileSync(join(draft, "bin", `${name}.cjs`), text, { mode: 0o755 });
}
