import { REQUEST_BUDGET_TEXT } from "@kvorum/grpc";
import type { HttpRequest, HttpResponse } from "./handler.ts";
import { respondError } from "./respond.ts";

/** A smaller request is covered by the limit on connections. */
const UNCOUNTED_BYTES_MAX = 2 * 1024;
/** A head is kept as raw and as parsed strings; a v2 form as bytes, as text and in its change. */
const COPIES = 3;
/** What a body counts for if it does not declare its length. Source: as in the JSON gateway. */
const UNKNOWN_BODY_BYTES = 1024 ** 2;

/** Bounds the heap of open HTTP requests that have a large head, or a body that becomes text. */
export class LargeRequests {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Counts a request until its response is over, or responds with 429. One that is alone always
   * fits.
   * @param options.countsBody false if its handler has a budget for bodies
   */
  admits(
    request: HttpRequest,
    response: HttpResponse,
    { countsBody }: { readonly countsBody: boolean },
  ): boolean {
    const length = headBytesOf(request) + (countsBody ? bodyBytesOf(request) : 0);
    if (length <= UNCOUNTED_BYTES_MAX || response.destroyed) return true;
    const bytes = COPIES * length;
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) {
      respondError(response, 429, REQUEST_BUDGET_TEXT);
      return false;
    }
    this.#bytes += bytes;
    const release = () => {
      this.#bytes -= bytes;
    };
    // A WebSocket outlives the response to its handshake.
    if (request.upgrade) request.socket.once("close", release);
    else response.on("close", release);
    return true;
  }
}

function headBytesOf({ url = "", headers }: HttpRequest): number {
  let bytes = url.length;
  for (const name in headers) bytes += name.length + String(headers[name]).length;
  return bytes;
}

function bodyBytesOf({ headers }: HttpRequest): number {
  if (headers["transfer-encoding"] !== undefined) return UNKNOWN_BODY_BYTES;
  return Number(headers["content-length"]) || 0;
}
