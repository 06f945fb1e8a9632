import type { Worker } from "node:worker_threads";

/**
 * Takes the messages of a thread's own script, each of which has a `kind`, an `id` or a `warning`. Others
 * post on the same port: under `node --watch` Node names each module that the thread loads.
 */
export function onThreadMessage<Message>(worker: Worker, take: (message: Message) => void): void {
  worker.on("message", (message: unknown) => {
    if (typeof message !== "object" || message === null) return;
    if ("kind" in message || "id" in message || "warning" in message) take(message as Message);
  });
}
