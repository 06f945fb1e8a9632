import type { Clock } from "@kvorum/base";
import { StalledReaders, type UnreadResponse } from "@kvorum/grpc";
import type { HttpResponse } from "../../shared/http/handler.ts";

/** The memory that long JSON responses hold until their clients read them. */
export class UnreadJson {
  readonly #bytesMax: number;
  readonly #responses = new Map<HttpResponse, Unread>();
  readonly #stalled: StalledReaders;
  /** At least what they hold. It is counted anew only when it is above the limit. */
  #bytes = 0;
  /** The part of it that is not written JSON, at the last count. */
  #heldBytes = 0;

  /** @param onChecked resumes the work that waits while `isFull` */
  constructor(clock: Clock, bytesMax: number, onChecked: () => void) {
    this.#bytesMax = bytesMax;
    this.#stalled = new StalledReaders({
      clock,
      isFull: () => this.#holdsTooMuch(),
      responses: () => this.#responses.values(),
      onChecked,
    });
  }

  get isFull(): boolean {
    return this.#stalled.check();
  }

  /**
   * Whether the conversion must wait too. What responses only hold doesn't count here, since only
   * their conversion frees it.
   */
  get isBackedUp(): boolean {
    return this.isFull && this.#bytes - this.#heldBytes > this.#bytesMax / 2;
  }

  /** Notes that `bytes` are about to be written to the response. */
  written(response: HttpResponse, bytes: number): void {
    if (this.#track(response) !== undefined) this.#bytes += bytes;
  }

  /** Counts memory that the response holds until it is over. */
  hold(response: HttpResponse, bytes: number): void {
    const unread = this.#track(response);
    if (unread === undefined) return;
    unread.heldBytes += bytes;
    this.#bytes += bytes;
  }

  #track(response: HttpResponse): Unread | undefined {
    if (response.destroyed) return undefined;
    let unread = this.#responses.get(response);
    if (unread === undefined) {
      unread = new Unread(response);
      this.#responses.set(response, unread);
      response.on("close", () => this.#responses.delete(response));
    }
    return unread;
  }

  #holdsTooMuch(): boolean {
    if (this.#bytes > this.#bytesMax) {
      this.#bytes = 0;
      this.#heldBytes = 0;
      for (const { heldBytes, unreadBytes } of this.#responses.values()) {
        this.#bytes += heldBytes + unreadBytes;
        this.#heldBytes += heldBytes;
      }
    }
    return this.#bytes > this.#bytesMax;
  }
}

class Unread implements UnreadResponse {
  readonly #response: HttpResponse;
  #drains = 0;
  heldBytes = 0;

  constructor(response: HttpResponse) {
    this.#response = response;
    response.on("drain", () => this.#drains++);
  }

  get unreadBytes(): number {
    return this.#response.writableLength;
  }

  get progress(): number {
    return this.#drains - this.#response.writableLength;
  }

  breakOff(): void {
    this.#response.destroy();
  }
}
