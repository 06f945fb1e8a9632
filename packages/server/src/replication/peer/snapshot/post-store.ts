import type { ClientRequest, IncomingMessage } from "node:http";
import { type Clock, startLivenessTimer, type Timer } from "@kvorum/base";
import type { Message } from "@kvorum/raft";
import { frameMessage } from "../codec/message-stream-codec.ts";
import { type DialRequest, KeptConnections } from "../http/dialer.ts";
import {
  callPeer,
  type PeerResponse,
  readBody,
  responseOf,
  toPeerError,
} from "../http/http-call.ts";
import type { PeerRoute } from "../http/peer-route.ts";
import { peerLimits } from "../limits.ts";
import { PeerError } from "../peer-error.ts";

export interface StoreChunks {
  readonly chunks: AsyncIterable<Buffer>;
  /** Takes back the memory of a chunk that is sent; absent: it is left to the collector. */
  readonly recycle?: (chunk: Buffer) => void;
}

export interface StorePost extends Pick<DialRequest, "url" | "path" | "headers" | "signal"> {
  readonly message: Message;
  readonly content: StoreChunks;
  /** Checks first that a member responds there. One that is still starting would not. */
  readonly probes: boolean;
}

type Route = Pick<PeerRoute, "dialer" | "clock">;

/**
 * Posts the length-prefixed message, then the store, with backpressure from the receiver.
 * @returns the response, whatever its status, or why there is none
 */
export async function postStore(route: Route, post: StorePost): Promise<PeerResponse | PeerError> {
  const { url, path, signal } = post;
  const headers = { ...post.headers, "Content-Type": "application/octet-stream" };
  const kept = new KeptConnections();
  const target = { url, path, method: "POST", headers, signal, kept } as const;
  try {
    if (post.probes) await probe(route, target);
    const request = route.dialer.open(target);
    try {
      const response = await upload(request, post, route.clock);
      const body = await readBody(response, peerLimits.responseBytesMax);
      return { status: response.statusCode ?? 0, headers: response.headers, body };
    } finally {
      request.destroy();
    }
  } catch (error) {
    return toPeerError(error, target);
  } finally {
    kept.close();
  }
}

/**
 * Waits for any response on the connection that the snapshot will use. A small snapshot fits into
 * the socket buffers, so a proxy that accepts and stays silent would look like a receiver that
 * syncs, and be waited for as long.
 */
async function probe(route: Route, { url, signal, kept }: DialRequest): Promise<void> {
  await callPeer(route, {
    url,
    path: "/raft/probing",
    method: "GET",
    headers: {},
    signal,
    kept,
    body: undefined,
    timeoutMs: peerLimits.handshakeTimeoutMs,
    responseBytesMax: peerLimits.responseBytesMax,
  });
}

async function upload(
  request: ClientRequest,
  { message, content }: StorePost,
  clock: Clock,
): Promise<IncomingMessage> {
  let stall: Timer | undefined;
  const watch = (limitMs: number) => {
    stall?.clear();
    const stop = () => request.destroy(new PeerError("TIMED_OUT", "i/o timeout"));
    stall = startLivenessTimer(clock, limitMs, stop);
  };
  // A response that comes before the end is a refusal: the rest need not be sent.
  const response = responseOf(request);
  response.catch(() => {});
  const hasResponse = response.then(
    () => true,
    () => true,
  );
  try {
    request.write(frameMessage(message));
    for await (const chunk of content.chunks) {
      if (request.destroyed) break;
      watch(peerLimits.snapshotStallMs);
      // After an error the kernel may still read the chunk, so it is not used again.
      const sent = (error?: Error | null) => void (error ? undefined : content.recycle?.(chunk));
      if (request.write(chunk, sent)) continue;
      const drained = new Promise<boolean>((resolve) =>
        request.once("drain", () => resolve(false)),
      );
      if (await Promise.race([drained, hasResponse])) break;
    }
    watch(peerLimits.snapshotResponseTimeoutMs);
    if (!request.destroyed) request.end();
    return await response;
  } finally {
    stall?.clear();
  }
}
