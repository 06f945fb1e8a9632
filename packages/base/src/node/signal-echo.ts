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
