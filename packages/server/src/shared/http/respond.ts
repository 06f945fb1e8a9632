import { zlibCall } from "@kvorum/base/node";
import type { HttpRequest, HttpResponse } from "./handler.ts";

/** Go's http.Error: plain text with a newline, and no guessing of another type by browsers. */
export function respondError(response: HttpResponse, status: number, message: string): void {
  response.writeHead(status, {
    "Content-Type": "text/plain; charset=utf-8",
    "X-Content-Type-Options": "nosniff",
    "Content-Length": Buffer.byteLength(message) + 1,
  });
  response.end(`${message}\n`);
}

export function respondNotFound(response: HttpResponse): void {
  respondError(response, 404, "404 page not found");
}

/** Ends the response with `body`; headers that are set already stay. */
export function respond(response: HttpResponse, contentType: string, body: string | Buffer): void {
  response.writeHead(200, {
    "Content-Type": contentType,
    "Content-Length": Buffer.byteLength(body),
  });
  response.end(body);
}

/** As `respond`, with gzip for a client that accepts it. That is made beside the event loop. */
export async function respondCompressed(
  { request, response }: { readonly request: HttpRequest; readonly response: HttpResponse },
  contentType: string,
  text: string,
): Promise<void> {
  response.setHeader("Vary", "Accept-Encoding");
  if (!acceptsGzip(request)) return respond(response, contentType, text);
  const body = await zlibCall("gzip", Buffer.from(text));
  response.setHeader("Content-Encoding", "gzip");
  respond(response, contentType, body);
}

/** Whether the client names gzip, and not to refuse it by the weight 0. Source: RFC 9110 12.5.3. */
export function acceptsGzip({ headers }: HttpRequest): boolean {
  const codings = String(headers["accept-encoding"] ?? "").split(",");
  return codings.some((each) => /^\s*gzip\s*(;|$)/i.test(each) && !/q=0(\.0*)?\s*$/i.test(each));
}

/** Responds with 405 to everything but GET, HEAD included, and tells whether it did. */
export function refuseUnlessGet(request: HttpRequest, response: HttpResponse): boolean {
  if (request.method === "GET") return false;
  response.setHeader("Allow", "GET");
  respondError(response, 405, "Method Not Allowed");
  return true;
}
