import { GatheredBytes } from "@kvorum/base";
import type { HttpRequest, HttpResponse } from "../../shared/http/handler.ts";
import { respondError } from "../../shared/http/respond.ts";
import type { V2Call } from "./access.ts";
import { v2Limits } from "./limits.ts";
import { V2Error } from "./v2-error.ts";

/** A request under /v2/ and where its response goes. */
export interface Exchange {
  readonly request: HttpRequest;
  readonly response: HttpResponse;
  readonly method: string;
  /** Without query and escapes. */
  readonly path: string;
  /** With escapes. */
  readonly query: string;
  readonly call?: V2Call | undefined;
}

/** @throws V2Error if the body is too long. Never resolves if the client disconnects. */
export function readBody({ request }: Exchange): Promise<string> {
  return new Promise((resolve, reject) => {
    const body = new GatheredBytes();
    let bytes = 0;
    request.on("data", (chunk) => {
      bytes += chunk.length;
      if (bytes <= v2Limits.formBytesMax) body.push(chunk);
      else body.take();
    });
    request.on("end", () => {
      if (bytes <= v2Limits.formBytesMax) resolve(body.take().toString());
      else reject(new V2Error(210, "http: POST too large"));
    });
    // A broken connection is reported through the response.
    request.on("error", () => {});
  });
}

export function respondJson({ response, call }: Exchange, status: number, body: string): void {
  const bytes = Buffer.byteLength(body);
  call?.sent(status, bytes);
  response.writeHead(status, { "Content-Type": "application/json", "Content-Length": bytes });
  response.end(body);
}

/** The form of refusals everywhere but under /v2/keys. */
export function respondMessage(exchange: Exchange, status: number, message: string): void {
  respondJson(exchange, status, JSON.stringify({ message }));
}

/**
 * Responds with 405 unless the method is one of those that are allowed, and tells whether it is.
 */
export function admitMethods({ response, method }: Exchange, allowed: readonly string[]): boolean {
  if (allowed.includes(method)) return true;
  response.setHeader("Allow", allowed.join(","));
  respondError(response, 405, "Method Not Allowed");
  return false;
}
