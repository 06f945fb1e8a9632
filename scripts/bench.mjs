// `npm run bench`: installs and builds where needed, then compares the engines and etcd.
import { join } from "node:path";
import { runInFront } from "./run-in-front.mjs";
import { librariesFor, root, setup } from "./setup.mjs";

const args = process.argv.slice(2);
await setup(args.includes("--help") ? {} : librariesFor(args));
runInFront("the bench", {
  command: process.execPath,
  args: [join(root, "bench", "bin", "kvorum-bench.js"), ...args],
  cwd: root,
});
