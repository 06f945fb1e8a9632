import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import { type Clock, GatheredBytes, messageOf, startLivenessTimer } from "@kvorum/base";
import { PeerError } from "../peer-error.ts";
import type { Dialer, DialRequest } from "./dialer.ts";

export interface HttpCall extends DialRequest {
  readonly body: Uint8Array | undefined;
  /** For the whole call. */
  readonly timeoutMs: number;
  /** A longer response fails the call. */
  readonly responseBytesMax: number;
}

export interface PeerResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

/**
 * Sends one request and reads the whole response, whatever its status. A GET that fails on a reused
 * connection is retried, since the far end may just have been closing that connection.
 * @throws PeerError "UNREACHABLE" | "TIMED_OUT" | "TOO_LARGE" | "STOPPED"
 */
export async function callPeer(
  { dialer, clock }: { readonly dialer: Dialer; readonly clock: Clock },
  call: HttpCall,
): Promise<PeerResponse> {
  const request = openRequest(dialer, call);
  let late: PeerError | undefined;
  const timer = startLivenessTimer(clock, call.timeoutMs, () => {
    const limit = `no answer within ${call.timeoutMs} ms`;
    late = new PeerError("TIMED_OUT", `${call.method} ${call.url}${call.path}: ${limit}`);
    request.destroy(late);
  });
  try {
    const head = responseOf(request);
    request.end(call.body);
    const response = await head;
    const body = await readBody(response, call.responseBytesMax);
    // Over TLS the response may come before Node sees the request sent and frees the connection.
    if (call.kept === undefined) request.destroy();
    return { status: response.statusCode ?? 0, headers: response.headers, body };
  } catch (error) {
    request.destroy();
    // Prefer the time-out: once the response has begun, its error only says that it was cut off.
    const failure = late ?? toPeerError(error, call);
    const wasClosed = request.reusedSocket && failure.code === "UNREACHABLE";
    if (!wasClosed || call.method !== "GET") throw failure;
  } finally {
    timer.clear();
  }
  return callPeer({ dialer, clock }, { ...call, kept: undefined });
}

/** Resolves with the head of the response. The request's later errors are of no interest. */
export function responseOf(request: ClientRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request.once("response", resolve);
    request.on("error", reject);
    request.once("close", () => reject(new PeerError("UNREACHABLE", "connection closed")));
  });
}

/**
 * Reads the whole body. An oversized body is left unread and its connection open, so that the
 * caller can still respond.
 * @throws PeerError "TOO_LARGE", or the stream's error
 */
export async function readBody(message: IncomingMessage, bytesMax: number): Promise<Buffer> {
  const body = new GatheredBytes();
  const all: AsyncIterable<Buffer> = message.iterator({ destroyOnReturn: false });
  for await (const piece of all) {
    if (body.length + piece.length > bytesMax) {
      throw new PeerError("TOO_LARGE", `body exceeds ${bytesMax} bytes limit`);
    }
    body.push(piece);
  }
  return body.take();
}

/** A peer's failure as this package's error. */
export function toPeerError(error: unknown, { method, url, path }: DialRequest): PeerError {
  if (error instanceof PeerError) return error;
  const { name } = error as Error;
  const text = `${method} ${url}${path}: ${messageOf(error)}`;
  return new PeerError(name === "AbortError" ? "STOPPED" : "UNREACHABLE", text, { cause: error });
}

function openRequest(dialer: Dialer, call: HttpCall): ClientRequest {
  try {
    return dialer.open(call);
  } catch (error) {
    throw toPeerError(error, call);
  }
}
