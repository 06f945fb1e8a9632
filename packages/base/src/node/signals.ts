import { createRequire } from "node:module";

/** A parent that forwards a signal which was sent to its whole group does so within this time. */
export const SIGNAL_ECHO_MS = 500;

/**
 * Ignores this signal for a moment if npm or its like started the process. They forward Ctrl-C, so
 * it may arrive twice, and the second would end the process in the middle of its cleanup.
 * Call it before removing the signal's listener.
 */
export function ignoreSignalEcho(signal: NodeJS.Signals): void {
  if (!process.env.npm_lifecycle_event) return;
  const ignore = (): void => {};
  process.on(signal, ignore);
  setTimeout(() => process.off(signal, ignore), SIGNAL_ECHO_MS).unref();
}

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
