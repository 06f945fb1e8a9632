import {
  ignoreDebugSignal,
  reportCrashesWithSourceLines,
  withManualPaths,
} from "@kvorum/base/node";
import { BenchError } from "./bench-error.ts";
import { runCommand } from "./commands/run-command.ts";

ignoreDebugSignal();
reportCrashesWithSourceLines();
// An exit ends the servers that were started; a death by the signal would leave them.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.once(signal, () => process.exit(130));
}
try {
  process.exitCode = await runCommand(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof BenchError)) throw error;
  console.error(withManualPaths(error.message));
  process.exitCode = error.code === "USAGE" ? 2 : 1;
}
