// `npm start`: installs and builds where needed, then runs a node; `npm start -- --backend sqlite`.
import { join } from "node:path";
import { isUnderNohup } from "./nohup.mjs";
import { runInFront } from "./run-in-front.mjs";
import { librariesFor, root, setup } from "./setup.mjs";
import { dataDirOf, storedEngine } from "./stored-engine.mjs";

const args = process.argv.slice(2);
await setup(librariesFor([...args, storedEngine(dataDirOf(args, process.env))]));
// What this module imports exists only after the install.
const { isLogSet } = await import(
  "../packages/server/src/process/executable/local-cluster/cluster-settings.ts"
);
const quiet = isLogSet(process.argv, process.env)
  ? []
  : ["--log-format=console", "--log-level=error"];
runInFront("the node", {
  command: join(root, "node_modules", ".bin", "kvorum"),
  args: [...quiet, ...args],
  env: {
    ...process.env,
    KVORUM_BANNER: "1",
    KVORUM_CONSOLE: "1",
    ...(isUnderNohup() ? { KVORUM_NOHUP: "1" } : {}),
  },
});
