// npm runs this after an installation and before it packs.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { refuseOldNode } from "../refuse-old-node.mjs";
import { root } from "./state.mjs";

// `npm ci --omit=dev` leaves out the tools that build the package.
if (existsSync(join(root, "node_modules", "rolldown"))) {
  refuseOldNode();
  await import("./build.mjs");
} else {
  console.error("the package is not made in dist/: that takes the development dependencies");
}
