import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "vitest";
import { expectBuildNamed, identify } from "./expect-identity.ts";
import {
  expectCommandsAndModules,
  INSTALL_MAX_MS,
  install,
  root,
  run,
} from "./installed-package.ts";

test(
  "the package installs from a clone",
  async () => {
    const folder = await install(`git+${pathToFileURL(root).href}`);
    await expectCommandsAndModules(folder);
    // npm's clone has none of the changes of this working tree.
    const commit = (await run(root, "git", ["rev-parse", "HEAD"])).slice(0, 7);
    await expectBuildNamed(join(folder, "node_modules", ".bin"), { ...identify(), commit });
  },
  INSTALL_MAX_MS,
);
