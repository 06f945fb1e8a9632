import type { MessagePort } from "node:worker_threads";
import { type SentError, sentError } from "../errors/sent-error.ts";

/** A message to an engine's thread that gets exactly one `Response`, with the same `id`. */
export type Request<Body> = Body & { readonly id: number };

export type Response =
  | { readonly id: number; readonly result: unknown; readonly packed?: ArrayBuffer | undefined }
  | { readonly id: number; readonly error: SentError };

/** A warning for the server log, which the thread may send at any time. */
export interface Warning {
  readonly warning: string;
}

/** In the thread: returns a function that sends warnings to the server log. */
export function warnThrough(port: MessagePort): (message: string) => void {
  return (warning) => port.postMessage({ warning } satisfies Warning);
}

export interface Responding {
  readonly id: number;
  /** The path to name in errors. */
  readonly file: string;
  /**
   * A buffer of the request to send back after a success. The main thread then frees it, and it
   * collects garbage far more often.
   */
  readonly packed?: ArrayBuffer | undefined;
}

/** In the thread: does the work of a request, and sends its result or its error. */
export async function respond(
  port: MessagePort,
  { id, file, packed }: Responding,
  work: () => unknown,
): Promise<void> {
  try {
    const result = await work();
    port.postMessage({ id, result, packed } satisfies Response, packed ? [packed] : []);
  } catch (error) {
    port.postMessage({ id, error: sentError(error, file) } satisfies Response);
  }
}
