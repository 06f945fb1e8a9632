import type { Clock } from "@kvorum/base";
import { writeWindowUpdate } from "../http2/frame-writer.ts";
import { ErrorCode, Http2Error } from "../http2/http2-error.ts";
import type { Output } from "../http2/output.ts";
import { distance, type TransportLimits } from "../limits.ts";
import type { ServerContext } from "../server-context.ts";
import { DistanceCredit } from "./distance-credit.ts";
import { ReceiveWindow } from "./receive-window.ts";

type WindowContext = Pick<ServerContext, "limits" | "clock">;

/**
 * A connection's receive window: the bytes that a client may have in flight. It starts small,
 * because it bounds the requests that queue up under overload. It widens for a client that sends
 * large messages, which would otherwise wait for network round trips. Until then, a distant client
 * gets a `DistanceCredit`.
 */
export class ConnectionWindow {
  readonly #output: Output;
  readonly #limits: TransportLimits;
  readonly #clock: Clock;
  readonly #wake: () => void;
  readonly #window: ReceiveWindow;
  readonly #credit: DistanceCredit;
  #isWide = false;
  #grantedMs = 0;

  /** @param wake schedules a flush of the output */
  constructor(output: Output, { limits, clock }: WindowContext, wake: () => void) {
    this.#output = output;
    this.#limits = limits;
    this.#clock = clock;
    this.#wake = wake;
    this.#window = new ReceiveWindow(limits.connectionWindowBytes);
    this.#credit = new DistanceCredit(limits, clock.nowMs());
  }

  /** The client has acknowledged the server's SETTINGS. */
  onSettingsAck(arrivedMs: number): void {
    this.#credit.onSettingsAck(arrivedMs);
  }

  /**
   * Accounts for a DATA frame of `bytes`. @throws Http2Error when the client was not allowed to
   * send it
   */
  receive(bytes: number): void {
    if (!this.#window.receive(bytes)) {
      throw new Http2Error(ErrorCode.FLOW_CONTROL_ERROR, "connection window exceeded");
    }
    const update = this.#window.takeUpdate(this.#isUpdateDue);
    if (update > 0) this.#returnCredit(update);
  }

  /** A message of this length has begun. */
  onMessage(bytes: number): void {
    if (bytes < distance.messageBytesMin || this.#isWide) return;
    if (bytes < this.#limits.largeMessageBytes) this.#credit.onMessage(bytes);
    else this.#widen();
  }

  #widen(): void {
    this.#isWide = true;
    const { wideWindowBytes, connectionWindowBytes } = this.#limits;
    const more = wideWindowBytes - connectionWindowBytes - this.#credit.bytes;
    if (more <= 0) return;
    this.#window.widen(more);
    this.#grant(more);
  }

  /**
   * On a slow link a client's ping waits behind its long message, and half a wide window may take
   * minutes to fill. An early WINDOW_UPDATE shows the client that the server is alive.
   */
  get #isUpdateDue(): boolean {
    return (
      this.#isWide && this.#clock.nowMs() - this.#grantedMs >= this.#limits.windowUpdateIntervalMs
    );
  }

  #returnCredit(bytes: number): void {
    const change = this.#isWide ? 0 : this.#credit.adjust(bytes, this.#clock.nowMs());
    this.#window.adjust(change);
    if (bytes + change > 0) this.#grant(bytes + change);
  }

  #grant(bytes: number): void {
    this.#grantedMs = this.#clock.nowMs();
    writeWindowUpdate(this.#output, 0, bytes);
    this.#wake();
  }
}
