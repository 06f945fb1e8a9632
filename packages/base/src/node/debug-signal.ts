import { createRequire } from "node:module";

/**
 * Ignores SIGUSR1, as etcd does. By default Node reacts to it by opening its debugger, through
 * which any local user can read this process's memory and run code in it. For executables only: a
 * program that embeds a member owns its signals. `--inspect` still works.
 */
export function ignoreDebugSignal(): void {
  process.on("SIGUSR1", () => {});
  const flags = [...process.execArgv, process.env.NODE_OPTIONS].join(" ");
  if (!process.features.inspector || /--inspect(-brk|-wait)?(=| |$)/.test(flags)) return;
  // The signal may have come while Node was loading this program.
  setImmediate(() => {
    const inspector: typeof import("node:inspector") = createRequire(import.meta.url)(
      "node:inspector",
    );
    if (inspector.url() !== undefined) inspector.close();
  });
}
