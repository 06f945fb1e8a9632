import { MessageChannel } from "node:worker_threads";

/**
 * Waits in real time, even under the fake timers of a test. This is for a retry that the program's
 * own load has caused, since nobody expects to advance the clock for that. Fake timers replace every
 * timer of Node, but not the time-out of `Atomics.waitAsync`.
 */
export async function backOff(waitMs: number): Promise<void> {
  // That time-out does not keep the process alive, but an open port does.
  const { port1 } = new MessageChannel();
  port1.ref();
  await Atomics.waitAsync(new Int32Array(new SharedArrayBuffer(4)), 0, 0, waitMs).value;
  port1.close();
}
