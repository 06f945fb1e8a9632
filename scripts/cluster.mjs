// `npm run cluster`: installs and builds where needed, then runs `kvorum cluster`.
import { join } from "node:path";
import { isUnderNohup } from "./nohup.mjs";
import { runInFront } from "./run-in-front.mjs";
import { librariesFor, root, setup } from "./setup.mjs";
import { dataDirOf, storedEngine } from "./stored-engine.mjs";

const args = process.argv.slice(2);
const dataDir = dataDirOf(args, { ETCD_DATA_DIR: "kvorum-cluster.etcd" });
const stored = [0, 1, 2, 3, 4].map((i) => storedEngine(join(dataDir, `infra${i}`)));
await setup(librariesFor([...args, ...stored]));
runInFront("the cluster", {
  command: join(root, "node_modules", ".bin", "kvorum"),
  args: ["cluster", ...args],
  env: { ...process.env, ...(isUnderNohup() ? { KVORUM_NOHUP: "1" } : {}) },
});
