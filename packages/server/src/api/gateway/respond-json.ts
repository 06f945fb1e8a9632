import { Status } from "@kvorum/grpc";
import type { HttpResponse } from "../../shared/http/handler.ts";
import { httpStatusOf, type Refusal, refusalJson } from "./refusal.ts";

/** The gRPC metadata that the response to a successful call carries as headers. */
export const CALL_HEADERS = { "Grpc-Metadata-Content-Type": "application/grpc" } as const;

export const JSON_TYPE = { "Content-Type": "application/json" } as const;

/** Characters that a header can't carry, but a message from another server may contain. */
const NO_HEADER_TEXT = /[^\x20-\x7e]/g;

export function respondJson(response: HttpResponse, pieces: readonly (string | Buffer)[]): void {
  response.writeHead(200, {
    ...JSON_TYPE,
    ...CALL_HEADERS,
    "Content-Length": pieces.reduce((sum, piece) => sum + Buffer.byteLength(piece), 0),
  });
  for (const piece of pieces.slice(0, -1)) response.write(piece);
  response.end(pieces.at(-1));
}

export function respondRefusal(response: HttpResponse, refusal: Refusal): void {
  const json = refusalJson(refusal);
  response.writeHead(httpStatusOf(refusal.code), {
    ...JSON_TYPE,
    ...(refusal.code === Status.UNAUTHENTICATED
      ? { "Www-Authenticate": refusal.message.replaceAll(NO_HEADER_TEXT, " ") }
      : {}),
    "Content-Length": Buffer.byteLength(json),
  });
  response.end(json);
}
