import type { Worker } from "node:worker_threads";

/**
 * Listens for the messages of a worker's own script, which have a `kind`, an `id` or a `warning`.
 * Other messages are ignored: under `node --watch`, Node reports each loaded module on this port.
 */
export function onThreadMessage<Message>(worker: Worker, take: (message: Message) => void): void {
  worker.on("message", (message: unknown) => {
    if (typeof message !== "object" || message === null) return;
    if ("kind" in message || "id" in message || "warning" in message) take(message as Message);
  });
}
