import { Duplex } from "node:stream";
import { type Clock, Fifo, type Timer } from "@kvorum/base";

/** Bytes on their way. Source: the most that Linux's TCP sends ahead by default (`tcp_wmem`). */
export const IN_FLIGHT_BYTES_MAX = 4 << 20;

interface Sent {
  /** Null is the end. */
  readonly bytes: Buffer | null;
  readonly dueMs: number;
}

/** One direction of a long cable: what is written comes out later, in order and never early. */
export class DelayLine extends Duplex {
  readonly #clock: Clock;
  readonly #delayMs: () => number;
  readonly #sent = new Fifo<Sent>();
  #sentBytes = 0;
  #isWanted = false;
  #timer: Timer | undefined;
  #takeNext: (() => void) | undefined;

  /** @param delayMs is asked for each write */
  constructor(clock: Clock, delayMs: () => number) {
    super();
    this.#clock = clock;
    this.#delayMs = delayMs;
  }

  override _write(bytes: Buffer, _: BufferEncoding, done: () => void): void {
    this.#send(bytes, done);
  }

  override _final(done: () => void): void {
    this.#send(null, done);
  }

  override _read(): void {
    this.#isWanted = true;
    this.#deliver();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#timer?.clear();
    done(error);
  }

  #send(bytes: Buffer | null, done: () => void): void {
    this.#sent.push({ bytes, dueMs: this.#clock.nowMs() + this.#delayMs() });
    this.#sentBytes += bytes?.length ?? 0;
    this.#takeNext = done;
    this.#deliver();
  }

  #deliver(): void {
    for (let next = this.#sent.first; next && this.#isWanted; next = this.#sent.first) {
      const leftMs = next.dueMs - this.#clock.nowMs();
      if (leftMs > 0) {
        this.#timer ??= this.#clock.after(Math.ceil(leftMs), () => {
          this.#timer = undefined;
          this.#deliver();
        });
        break;
      }
      this.#sent.shift();
      this.#sentBytes -= next.bytes?.length ?? 0;
      this.#isWanted = this.push(next.bytes);
    }
    if (this.#sentBytes >= IN_FLIGHT_BYTES_MAX) return;
    const takeNext = this.#takeNext;
    this.#takeNext = undefined;
    takeNext?.();
  }
}
