import type { Timer } from "@kvorum/base";
import { limits } from "../limits.ts";
import type { Transport } from "../transport/transport.ts";

/**
 * Warns about a stream that stays down. It is retried forever, so no failing call would show it.
 */
export class OutageReport {
  readonly #path: string;
  readonly #transport: Pick<Transport, "clock" | "onWarning">;
  #timer: Timer | undefined;
  #reason = "";

  /** @param path the stream's gRPC method */
  constructor(path: string, transport: Pick<Transport, "clock" | "onWarning">) {
    this.#path = path;
    this.#transport = transport;
  }

  /** The stream broke, or could not be opened. */
  failed(error: Error): void {
    this.#reason = error.message;
    const { clock, onWarning } = this.#transport;
    if (onWarning === undefined || this.#timer !== undefined) return;
    const { outageWarningMs, outageReminderMs } = limits;
    const name = this.#path.split("/").at(-1);
    let downMs = 0;
    this.#timer = clock.every(outageWarningMs, () => {
      downMs += outageWarningMs;
      if (downMs % outageReminderMs !== outageWarningMs) return;
      onWarning(
        `the ${name} stream has been down for ${downMs / 1_000} s, retrying: ${this.#reason}`,
      );
    });
  }

  /** The stream has responded, or is no longer wanted. */
  end(): void {
    this.#timer?.clear();
    this.#timer = undefined;
  }
}
