import { type Client as GrpcClient, status } from "@grpc/grpc-js";
import { nodeClock } from "@kvorum/base/node";
import { limits } from "../limits.js";
import { deferCancel } from "./defer-cancel.js";

/** Members answer it without a token or a leader. An empty request asks about the whole server. */
const HEALTH_CHECK = "/grpc.health.v1.Health/Check";
const EMPTY = Buffer.alloc(0);

/**
 * Checks that a member is alive, so that no user call has to find out by waiting at a frozen one.
 * @param onAlive also called for a refusal: a proxy may not know the method
 */
export function probe(channel: GrpcClient, onAlive: () => void): { cancel(): void } {
  const asIs = (bytes: Buffer) => bytes;
  const deadline = nodeClock.wallMs() + limits.probeTimeoutMs;
  const call = channel.makeUnaryRequest(HEALTH_CHECK, asIs, asIs, EMPTY, { deadline }, (error) => {
    if (error?.code !== status.DEADLINE_EXCEEDED) onAlive();
  });
  deferCancel(call);
  return call;
}
