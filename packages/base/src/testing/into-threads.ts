import { pathToFileURL } from "node:url";

/**
 * Code for the end of the preload in `file`. It makes that preload run in Kvorum's threads too,
 * which otherwise get none, so that a test can plant a fault there.
 */
export function intoThreads(file: string): string {
  const execArgv = file.endsWith(".cjs") ? ["-r", file] : ["--import", pathToFileURL(file).href];
  return `
{
  const threads = process.getBuiltinModule("node:worker_threads");
  threads.Worker = class extends threads.Worker {
    constructor(script, options) {
      super(script, { ...options, execArgv: ${JSON.stringify(execArgv)} });
    }
  };
  process.getBuiltinModule("node:module").syncBuiltinESMExports();
}`;
}
