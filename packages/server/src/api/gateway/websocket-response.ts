import type { Socket } from "node:net";
import { asBuffer } from "@kvorum/base";
import type { WebSocket } from "ws";
import type { HttpResponse } from "../../shared/http/handler.ts";

const NEWLINE = 0x0a;
const NORMAL_CLOSURE = 1000;

/**
 * Sends each line of a response as one text message; a line that is written in parts becomes a
 * fragmented message. Status and headers are dropped, since the JSON of an error has its code.
 */
export class WebSocketResponse implements HttpResponse {
  readonly #webSocket: WebSocket;
  readonly #socket: Socket;
  #isMidLine = false;
  headersSent = false;

  constructor(webSocket: WebSocket, socket: Socket) {
    this.#webSocket = webSocket;
    this.#socket = socket;
  }

  get destroyed(): boolean {
    return this.#webSocket.readyState !== this.#webSocket.OPEN;
  }

  get writableLength(): number {
    return this.#socket.writableLength;
  }

  setHeader(): void {}

  writeHead(): void {
    this.headersSent = true;
  }

  /** @param part has no newline, except as its last byte */
  write(part: string | Uint8Array): boolean {
    const bytes = typeof part === "string" ? Buffer.from(part) : asBuffer(part);
    const fin = bytes.at(-1) === NEWLINE;
    this.#isMidLine = !fin;
    this.#webSocket.send(fin ? bytes.subarray(0, -1) : bytes, { binary: false, fin });
    return !this.destroyed && !this.#socket.writableNeedDrain;
  }

  end(body?: string | Uint8Array): void {
    if (body !== undefined) this.write(body);
    if (this.#isMidLine) this.write("\n");
    // Closing starts a time-out, which must not cut off a client that is still reading.
    if (this.destroyed) return;
    this.#socket.write("", () => this.#webSocket.close(NORMAL_CLOSURE));
  }

  destroy(): void {
    this.#webSocket.terminate();
  }

  on(event: "drain" | "close", listener: () => void): void {
    if (event === "drain") this.#socket.on("drain", listener);
    else this.#webSocket.on("close", listener);
  }
}
