import type { Clock } from "@kvorum/base";
import type { UnaryCall } from "@kvorum/grpc";
import type { CallHook, CallRecord, HookedCall, MethodHook } from "../../api/rpc/call/call-hook.ts";
import type { LeaseExpiry } from "../../replication/lease/lease-expirer.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { AuditLog } from "./audit/audit-log.ts";
import { Clients, type TokenNames } from "./clients.ts";
import { ObservedCall, type Observers } from "./observed-call.ts";
import { isWrite, methodName, observedMethod } from "./observed-method.ts";
import type { CallTracer } from "./tracing/call-tracer.ts";
import { Traffic } from "./traffic/traffic.ts";

export interface RequestObserverOptions {
  readonly auth: TokenNames;
  readonly clock: Clock;
  readonly logger: Logger;
  /** --warning-unary-request-duration */
  readonly slowRequestMs: number;
}

/** The outputs that flags turn on. */
export interface RequestOutputs {
  readonly audit: AuditLog | undefined;
  readonly tracer: CallTracer | undefined;
  /** Writes what is left. Idempotent, and never rejects. */
  close(): Promise<void>;
}

/**
 * Implements the hook on the request path.
 *
 * ```
 *  guard, v2 ---> ObservedCall --+--> traffic/        always
 *  LocalClient -------^          +--> request stats   if slow, or at the debug level
 *   (audit only)                 +--> audit/          --audit-log
 *                                +--> tracing/        --enable-distributed-tracing
 * ```
 */
export class RequestObserver implements CallHook {
  readonly traffic: Traffic;
  readonly #observers: Observers;
  #outputs: RequestOutputs | undefined;

  constructor({ auth, clock, logger, slowRequestMs }: RequestObserverOptions) {
    this.traffic = new Traffic(clock);
    this.#observers = {
      clients: new Clients(auth),
      traffic: this.traffic,
      clock,
      logger,
      slowRequestMs,
      audit: undefined,
      tracer: undefined,
    };
  }

  /** Adds the optional outputs, which `close` then closes. */
  attach(outputs: RequestOutputs): void {
    this.#outputs = outputs;
    this.#observers.audit = outputs.audit;
    this.#observers.tracer = outputs.tracer;
  }

  clientOf({ peer, metadata }: Pick<HookedCall, "peer" | "metadata">): string {
    const { clients } = this.#observers;
    const { certificate, host } = clients.of(peer);
    return clients.userOf(metadata) ?? certificate ?? host;
  }

  forMethod(path: string): MethodHook {
    const method = observedMethod(path);
    return {
      begin: (call, request) => new ObservedCall(this.#observers, method, call).begin(request),
    };
  }

  beginLocal(call: UnaryCall, request: Buffer, via: string | undefined): CallRecord | undefined {
    if (this.#observers.audit === undefined) return undefined;
    const method = observedMethod(call.path);
    if (!isWrite(method, request)) return undefined;
    const observed = new ObservedCall(this.#observers, method, call);
    observed.request = request;
    observed.via = via && methodName(via);
    return observed;
  }

  /** This member, as the leader, has revoked an expired lease or tried to. */
  leaseExpired(expiry: LeaseExpiry): void {
    this.#observers.audit?.leaseExpired(expiry);
  }

  /** Call once no call and no proposal is left. */
  async close(): Promise<void> {
    this.traffic.stop();
    await this.#outputs?.close();
  }
}
