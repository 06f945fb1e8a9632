// The bodies of members' queries and of their responses.
import { respondError } from "../../../../shared/http/respond.ts";
import { peerLimits } from "../../limits.ts";
import { PeerError } from "../../peer-error.ts";
import { readBody } from "../http-call.ts";
import type { Exchange } from "./exchange.ts";

/** Undefined if the body can't be read; the request is refused then. */
export async function readRequest({ request, response }: Exchange): Promise<Buffer | undefined> {
  try {
    return await readBody(request, peerLimits.requestBodyBytesMax);
  } catch (error) {
    response.setHeader("Connection", "close");
    const isTooLarge = error instanceof PeerError && error.code === "TOO_LARGE";
    if (isTooLarge) respondError(response, 413, "request body too large");
    else respondError(response, 400, "error reading body");
    return undefined;
  }
}

/** Undefined if `decode` throws; the request is refused then. */
export function decoded<Request>(
  decode: () => Request,
  { response }: Exchange,
): Request | undefined {
  try {
    return decode();
  } catch {
    respondError(response, 400, "error unmarshalling request");
    return undefined;
  }
}

export function respondBytes({ response }: Exchange, body: Uint8Array): void {
  response.writeHead(200, {
    "Content-Type": "application/protobuf",
    "Content-Length": body.length,
  });
  response.end(body);
}
