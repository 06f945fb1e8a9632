import type { HttpRequest, HttpResponse } from "../../shared/http/handler.ts";
import { acceptsGzip } from "../../shared/http/respond.ts";
import type { ConsoleFile } from "./console-files.ts";

/**
 * The console may run and show only its own files. No other site can see it through a frame, a
 * link's referrer or MIME sniffing.
 */
export const SAFE_HEADERS: Readonly<Record<string, string>> = {
  "Content-Security-Policy": [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    "font-src 'self'",
    "connect-src 'self'",
    "worker-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; "),
  "X-Content-Type-Options": "nosniff",
  "X-Frame-Options": "DENY",
  "Referrer-Policy": "no-referrer",
  "Cross-Origin-Opener-Policy": "same-origin",
  "Cross-Origin-Resource-Policy": "same-origin",
};

/** Responds with the file, or with 304 Not Modified if the client already has it. */
export function sendFile(request: HttpRequest, response: HttpResponse, file: ConsoleFile): void {
  for (const [name, value] of Object.entries(SAFE_HEADERS)) response.setHeader(name, value);
  response.setHeader("ETag", file.tag);
  response.setHeader("Vary", "Accept-Encoding");
  response.setHeader(
    "Cache-Control",
    file.isImmutable ? "private, max-age=31536000, immutable" : "no-cache",
  );
  if (request.headers["if-none-match"] === file.tag) {
    response.writeHead(304, {});
    response.end();
    return;
  }
  const isCompressed = acceptsGzip(request) && file.compressed.length < file.bytes.length;
  const body = isCompressed ? file.compressed : file.bytes;
  response.writeHead(200, {
    "Content-Type": file.contentType,
    "Content-Length": body.length,
    ...(isCompressed ? { "Content-Encoding": "gzip" } : {}),
  });
  if (request.method === "HEAD") response.end();
  else response.end(body);
}
