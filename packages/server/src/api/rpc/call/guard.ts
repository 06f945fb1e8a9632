// Step 2 of the write path: the checks that every call passes before its handler.
import { ApiError, apiError, decodeMessage, etcdserverpb, WireError } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import {
  type CallObserver,
  type Method,
  type MethodTable,
  Status,
  type StreamCall,
  type UnaryCall,
} from "@kvorum/grpc";
import { failRead, failUndecodable } from "../response/responder.ts";
import type { CallRates } from "../usage-limits/call-rates.ts";
import { type CallHook, recordOf } from "./call-hook.ts";
import type { CallLimits, MethodLimits } from "./call-limits.ts";
import type { CallMetrics, MethodObserver } from "./call-metrics.ts";
import type { OpenStreams } from "./open-streams.ts";

/** Facts about this member that decide whether a call may be served. */
export interface Standing {
  isLearner(): boolean;
  hasLeader(): boolean;
  /** Why the member serves nothing, if a restore has replaced its cluster. */
  fence(): string | undefined;
  readonly openStreams: OpenStreams;
}

const RANGE = "/etcdserverpb.KV/Range";
const SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot";
const NO_MESSAGE = Buffer.alloc(0);

/**
 * A learner serves these calls, Range only when serializable. etcd refuses Defragment, but a learner
 * above its quota raises NOSPACE for the whole cluster, and only a defragmentation shrinks its store.
 */
const LEARNER_METHODS: ReadonlySet<string> = new Set([
  "/etcdserverpb.Maintenance/Status",
  SNAPSHOT,
  "/etcdserverpb.Maintenance/Defragment",
  "/kvorumpb.Diagnostics/Engine",
  "/kvorumpb.Diagnostics/SelfCheck",
  "/kvorumpb.Diagnostics/Traffic",
  "/kvorumpb.Diagnostics/Usage",
  RANGE,
]);

/** A fenced member serves these calls, with which an operator can lift the fence. */
const FENCED_METHODS: ReadonlySet<string> = new Set([
  "/etcdserverpb.Auth/Authenticate",
  "/kvorumpb.Diagnostics/ClaimBackup",
]);

export interface GuardOptions {
  readonly standing: Standing;
  readonly calls: CallMetrics;
  readonly limits: CallLimits;
  /** Undefined without --limits-file. */
  readonly rates?: CallRates | undefined;
  readonly hook: CallHook;
  readonly clock: Clock;
}

/**
 * Wraps every method to count and record its calls, refuse them on a learner, note the client's version,
 * honour its demand for a leader, keep it within the memory limits and its client's rates, and map
 * what the handler throws to a status. An error that `failWith` has no status for is a broken
 * invariant and ends the process.
 */
export function guardMethods(
  methods: Iterable<[string, Method]>,
  options: GuardOptions,
): MethodTable {
  const table = new Map<string, Method>();
  for (const [path, method] of methods) {
    const rated = options.rates?.applyTo(path, method, failWith) ?? method;
    table.set(path, guard(path, rated, options));
  }
  return table;
}

function guard(path: string, method: Method, options: GuardOptions): Method {
  const { standing, calls, clock } = options;
  const allowedOnLearner = LEARNER_METHODS.has(path);
  const allowedWhenFenced = FENCED_METHODS.has(path);
  const counters = calls.observerOf(path, method.kind);
  const observer = observerOf(method, counters, options);
  const hook = options.hook.forMethod(path);
  const limits = options.limits.forMethod(path);
  // A Range can wait for space in the connection's send buffer. A RangeStream can't: its client may
  // want to read it before the responses that fill the buffer.
  const isRefusedLast = path !== `${RANGE}Stream`;
  const check = (call: UnaryCall | StreamCall): boolean => {
    const { metadata } = call;
    counters.begun(metadata.get("client-api-version"));
    const fence = allowedWhenFenced ? undefined : standing.fence();
    if (fence !== undefined) throw fencedError(fence);
    if (!allowedOnLearner && standing.isLearner()) throw apiError("notSupportedForLearner");
    const needsLeader = metadata.get("hasleader") === "true";
    if (needsLeader && !standing.hasLeader()) throw apiError("noLeader");
    // A snapshot that has begun is as good without a leader.
    return needsLeader && path !== SNAPSHOT;
  };
  if (method.kind === "unary") {
    const { handle } = method;
    return {
      kind: "unary",
      observer,
      isRefusedLast,
      handle: (call, message) => {
        call.startMs = clock.nowMs();
        const refusal = limits && refusalOf(limits, call, message);
        // The diagnostics decode a request too, so they don't get one that is too large for that.
        call.state = hook.begin(call, refusal === undefined ? message : NO_MESSAGE);
        try {
          check(call);
          if (refusal !== undefined) throw refusal;
          if (path === RANGE && standing.isLearner() && !isSerializable(message)) {
            throw apiError("notSupportedForLearner");
          }
          handle(call, message);
        } catch (error) {
          failWith(call, error);
        }
      },
    };
  }
  const { open } = method;
  return {
    kind: "stream",
    isRefusedLast,
    observer,
    open: (call) => {
      call.startMs = clock.nowMs();
      call.state = hook.begin(call, undefined);
      try {
        standing.openStreams.add(call, { needsLeader: check(call) });
        limits?.begin(call);
        open(call);
        if (limits !== undefined) limitMessages(limits, call);
      } catch (error) {
        failWith(call, error);
      }
    },
  };
}

function refusalOf(limits: MethodLimits, call: UnaryCall, message: Buffer): unknown {
  try {
    limits.begin(call);
    limits.take(call, message);
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Ends the stream at a message that exceeds a limit, before its handler decodes it. */
function limitMessages(limits: MethodLimits, call: StreamCall): void {
  const { onMessage } = call;
  call.onMessage = (message) => {
    try {
      limits.take(call, message);
    } catch (error) {
      failWith(call, error);
      call.onCancel?.();
      return;
    }
    onMessage?.(message);
  };
}

/** Passes the transport's events to the metrics and to the call's record. */
function observerOf(
  { kind }: Method,
  counters: MethodObserver,
  { standing, clock, limits, rates }: GuardOptions,
): CallObserver {
  return {
    received: (call, message) => {
      counters.received();
      recordOf(call)?.received(message);
    },
    sent: counters.sent,
    dropped: counters.dropped,
    sentBytes: (call, bytes) => {
      rates?.sent(call, bytes);
      recordOf(call)?.sent(bytes);
    },
    ended: (call, code, message) => {
      if (kind === "stream") standing.openStreams.delete(call as StreamCall);
      limits.release(call);
      rates?.ended(call);
      const tookMs = clock.nowMs() - call.startMs;
      counters.ended(code, tookMs);
      recordOf(call)?.ended(code, message, tookMs);
    },
  };
}

function isSerializable(message: Buffer): boolean {
  return decodeMessage(etcdserverpb.RangeRequest, message).serializable;
}

/** A client with other endpoints tries those, and may find the restored cluster there. */
export function fencedError(reason: string): ApiError {
  return new ApiError(Status.UNAVAILABLE, `kvorum: ${reason}`);
}

/** Fails a call with the error that its handler threw. */
export function failWith(call: UnaryCall | StreamCall, error: unknown): void {
  if (error instanceof WireError) failUndecodable(call, error);
  else failRead(call, error);
}
