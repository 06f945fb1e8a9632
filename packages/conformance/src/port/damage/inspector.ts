// The child process that opens corrupt stores, since a library may crash on one. It reports a
// `Finding` for each store, in order.
import { loadEngine } from "@kvorum/backends";
import { childInput, report } from "../../process/child.ts";
import { inspect } from "./inspect.ts";

export interface InspectorInput {
  readonly backend: string;
  readonly directories: readonly string[];
  readonly commits: number;
}

const { backend, directories, commits } = childInput<InspectorInput>();
const engine = await loadEngine(backend);
for (const directory of directories) report(await inspect(engine, directory, commits));
// A library that has failed may keep a thread running.
process.kill(process.pid, "SIGKILL");
