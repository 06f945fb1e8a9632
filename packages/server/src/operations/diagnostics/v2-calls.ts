import { ApiError, v3lockpb } from "@kvorum/api";
import { asBuffer, utf8 } from "@kvorum/base";
import { type Metadata, Status, type StatusCode } from "@kvorum/grpc";
import { peerOf } from "../../api/gateway/json-gateway.ts";
import type { CallHook } from "../../api/rpc/call/call-hook.ts";
import type { Caller } from "../../api/rpc/concurrency/local-client.ts";
import type { WiredServices } from "../../api/rpc/services.ts";
import type { V2Access, V2Call } from "../../api/v2/access.ts";
import type { Exchange } from "../../api/v2/exchange.ts";

/** The v2 API has no tokens. */
export const NO_METADATA: Metadata = { get: () => undefined, getAll: () => [] };

const METHODS = ["GET", "HEAD", "PUT", "POST", "DELETE"];

/**
 * Shows requests of the v2 API to the hook, as streams of methods such as "v2/PUT". A request's key
 * is its path, which is also where the v3 store keeps the value.
 * @param accessAs makes local requests in a caller's name
 * @param admission holds the requests to their clients' limits
 */
export function v2Observer(
  hook: CallHook,
  accessAs: (caller: Caller) => V2Access,
  { shares, limits }: Pick<WiredServices, "shares" | "limits">,
): (exchange: Exchange) => V2Call {
  return ({ request, response, method, path }) => {
    const via = `/v2/${METHODS.includes(method) ? method : "OTHER"}`;
    const caller = { metadata: NO_METADATA, peer: peerOf(request), via };
    const record = hook.forMethod(via).begin({ ...caller, cancelled: false }, undefined);
    const call = {
      ...caller,
      state: record,
      deadlineMs: Number.POSITIVE_INFINITY,
      get cancelled() {
        return response.destroyed;
      },
    };
    const account = shares.watchAccountOf(call);
    const key = utf8(path);
    const bodyBytes = Number(request.headers["content-length"]) || 0;
    // Any message with the key in field 1 will do.
    record.received(
      asBuffer(v3lockpb.UnlockRequest.encode({ key }).finish()),
      (request.url?.length ?? 0) + bodyBytes,
    );
    let lastStatus = 200;
    let isWatch = false;
    return {
      access: accessAs(caller),
      admit: (cost) => limits?.rates.admit(call, { path: via, ...cost() }),
      admitWatch() {
        const refusal = account.refusalOf(0);
        if (refusal === undefined) return;
        // If a dead connection has the client's other watches, a later try succeeds.
        void account.reclaim(0);
        throw new ApiError(Status.RESOURCE_EXHAUSTED, refusal);
      },
      sent(status, bytes) {
        // A refusal is free, as over gRPC, or a client that keeps trying would never pay its debt.
        if (codeOf(status) === Status.OK) limits?.rates.sent(call, bytes);
        lastStatus = status;
        record.sent(bytes);
      },
      watches() {
        isWatch = true;
        account.add({ watches: 1, bytes: 0 });
        record.watches({ watchedKeys: () => [key.toString("latin1")] });
      },
      watchEnded() {
        account.add({ watches: -1, bytes: 0 });
        record.ended(Status.OK, "", 0);
      },
      served() {
        limits?.rates.ended(call);
        if (!isWatch) record.ended(codeOf(lastStatus), `HTTP status ${lastStatus}`, 0);
      },
    };
  };
}

/** A missing key (404) and a failed comparison (412) are no errors in the v3 API either. */
function codeOf(status: number): StatusCode {
  if (status < 400 || status === 404 || status === 412) return Status.OK;
  return status < 500 ? Status.INVALID_ARGUMENT : Status.UNAVAILABLE;
}
