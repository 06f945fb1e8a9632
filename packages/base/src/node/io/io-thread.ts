import { availableParallelism } from "node:os";
import { MessageChannel, receiveMessageOnPort, type Worker } from "node:worker_threads";
import { nodeClock } from "../clock.ts";
import { startThread } from "../threads.ts";
import {
  type Call,
  detached,
  type IoThreadData,
  type Outcome,
  SHARED_BYTES,
  State,
} from "./protocol.ts";

/**
 * If writes take less time than this, the event loop keeps turning until each is done, instead of
 * sleeping. Source: with syncs of 0.2 ms, a lone put took 16 % less time and 0.15 ms more CPU time.
 */
const POLL_MS = 0.5;

/** The event loop's side of one IO thread. Each request must settle before the next is made. */
export class IoThread {
  readonly #shared: IoThreadData;
  readonly #worker: Worker;
  /** On one core, polling would only keep the thread from running. */
  readonly #mayPoll = availableParallelism() > 1;
  #wasWriteQuick = false;
  #cause: Error | undefined;

  /** @throws Error as `startThread` does */
  constructor() {
    const { port1, port2 } = new MessageChannel();
    this.#shared = {
      port: port1,
      state: new Int32Array(new SharedArrayBuffer(4)),
      write: new Float64Array(new SharedArrayBuffer(3 * 8)),
      bytes: new Uint8Array(new SharedArrayBuffer(SHARED_BYTES)),
    };
    this.#worker = startThread(new URL("./io-worker.ts", import.meta.url), {
      workerData: { ...this.#shared, port: port2 } satisfies IoThreadData,
      transferList: [port2],
      // A file outlives the thread that has opened it.
      trackUnmanagedFds: false,
      resourceLimits: { maxYoungGenerationSizeMb: 3 },
    });
    this.#worker.on("error", (error: Error) => {
      this.#cause = error;
    });
    // A request fails only now, when the thread can write nothing more.
    this.#worker.on("exit", () => {
      Atomics.store(this.#shared.state, 0, State.Ended);
      Atomics.notify(this.#shared.state, 0);
    });
  }

  /** The bytes of the next write, or of the last read. */
  get bytes(): Uint8Array {
    return this.#shared.bytes;
  }

  get hasEnded(): boolean {
    return Atomics.load(this.#shared.state, 0) === State.Ended;
  }

  /** Resolves when the thread takes requests. */
  started(): Promise<unknown> {
    return this.#outcomeOf(State.Starting);
  }

  /** Writes the first `length` of `bytes`, all of them. */
  async write(at: { descriptor: number; length: number; position: number }): Promise<void> {
    const { write } = this.#shared;
    write[0] = at.descriptor;
    write[1] = at.length;
    write[2] = at.position;
    const untilMs = nodeClock.nowMs() + POLL_MS;
    this.#request(State.Write);
    if (this.#mayPoll && this.#wasWriteQuick) await this.#poll(untilMs);
    await this.#outcomeOf(State.Write);
    this.#wasWriteQuick = nodeClock.nowMs() < untilMs;
  }

  call(call: Call): Promise<unknown> {
    const transfer: ArrayBuffer[] = [];
    const args = call.args.map((argument) => detached(argument, transfer));
    this.#shared.port.postMessage({ ...call, args }, transfer);
    this.#request(State.Call);
    return this.#outcomeOf(State.Call);
  }

  end(): void {
    void this.#worker.terminate();
  }

  #request(kind: number): void {
    Atomics.compareExchange(this.#shared.state, 0, State.Idle, kind);
    Atomics.notify(this.#shared.state, 0);
  }

  /** Resolves when the write is done, or at `untilMs`. The host's callbacks run meanwhile. */
  #poll(untilMs: number): Promise<void> {
    return new Promise((resolve) => {
      const poll = () => {
        const isWriting = Atomics.load(this.#shared.state, 0) === State.Write;
        if (isWriting && nodeClock.nowMs() < untilMs) nodeClock.soon(poll);
        else resolve();
      };
      nodeClock.soon(poll);
    });
  }

  /** @throws the call's error; Error "EIO" if the thread has ended, so that its effect is unknown */
  async #outcomeOf(kind: number): Promise<unknown> {
    const { state, port } = this.#shared;
    // Only a request in flight keeps the process alive.
    this.#worker.ref();
    // The notification of the previous request may arrive during this one.
    do await Atomics.waitAsync(state, 0, kind).value;
    while (Atomics.load(state, 0) === kind);
    this.#worker.unref();
    if (this.hasEnded) {
      const text = `the thread for files failed: ${this.#cause?.message ?? "it ended"}`;
      throw Object.assign(new Error(text, { cause: this.#cause }), { code: "EIO" });
    }
    const outcome = receiveMessageOnPort(port)?.message as Outcome | undefined;
    if (outcome === undefined || "result" in outcome) return outcome?.result;
    throw Object.assign(new Error(outcome.error.message), outcome.error);
  }
}
