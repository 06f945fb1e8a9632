import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const packages = fileURLToPath(new URL("../../packages", import.meta.url));

/**
 * The source of each module that a package exports. It maps "@kvorum/base/node" to
 * "packages/base/src/node".
 */
export const WORKSPACE_ENTRIES = new Map(
  readdirSync(packages)
    .filter((folder) => existsSync(join(packages, folder, "package.json")))
    .flatMap((folder) => {
      const manifest = JSON.parse(readFileSync(join(packages, folder, "package.json"), "utf8"));
      return Object.entries(manifest.exports).map(([subpath, target]) => [
        manifest.name + subpath.slice(1),
        target.replace(/^\.(.*)\.ts$/, `packages/${folder}$1`),
      ]);
    }),
);
