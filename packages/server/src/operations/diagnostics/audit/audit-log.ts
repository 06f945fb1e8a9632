import { type ApiError, apiErrorName, type etcdserverpb } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import { Status } from "@kvorum/grpc";
import type { LeaseExpiry } from "../../../replication/lease/lease-expirer.ts";
import type { AppliedResponse } from "../../../state-machine/apply/applied-response.ts";
import { IDLE, type Waiter } from "../../../state-machine/auth/tokens/tokens.ts";
import type { Client } from "../clients.ts";
import { isWrite, type ObservedMethod, writesLocally } from "../observed-method.ts";
import {
  type Fields,
  leaseText,
  rangeFields,
  requestFields,
  responseFields,
} from "./audit-fields.ts";
import type { AuditQueue } from "./audit-queue.ts";
import { auditLimits } from "./limits.ts";

/** A call as the audit log sees it. */
export interface AuditedCall {
  readonly method: ObservedMethod;
  readonly client: Client;
  readonly request: Buffer | undefined;
  /** For a local request: the method that the client called. */
  readonly via: string | undefined;
  /** The user of its token, if that has been verified. */
  user(): string | undefined;
  /** Verifies its token now. Undefined if it has none, or one that is plainly nobody's. */
  verifyUser(waiter: Waiter): Promise<string | undefined> | undefined;
}

/** How a call or its proposal ended. */
export interface Outcome {
  readonly code: number;
  readonly message: string;
  readonly response?: AppliedResponse;
}

type Result = "ok" | "refused" | "unknown";

/** Decides which calls get an audit line, and formats it as JSON. */
export class AuditLog {
  readonly #queue: Pick<AuditQueue, "push">;
  readonly #clock: Clock;
  /** Formatting a time costs as much as the rest of a line, so it is done once a millisecond. */
  #timeMs = 0;
  #time = "";
  readonly #unverified = new Set<Promise<void>>();
  /** A look-up for the log must not extend a token. */
  readonly #waiter = { cancelled: false, metadata: new Map([[IDLE, "1"]]) };

  constructor(queue: Pick<AuditQueue, "push">, clock: Clock) {
    this.#queue = queue;
    this.#clock = clock;
  }

  /** Logs a write, whatever its outcome, and any other call that was refused. @returns if it did */
  call(call: AuditedCall, outcome: Outcome): boolean {
    const { method, request } = call;
    const result = resultOf(outcome);
    if (result !== "refused" && (writesLocally(method) || !isWrite(method, request))) return false;
    const fields = this.#head(call, result);
    if (request !== undefined) requestFields(fields, method.name, request, outcome.response);
    this.#finishCall(call, fields, outcome);
    return true;
  }

  watchDenied(call: AuditedCall, request: etcdserverpb.WatchCreateRequest, error: ApiError): void {
    const fields = { ...this.#head(call, "refused"), keys: [rangeFields("watch", request)] };
    this.#finishCall(call, fields, error);
  }

  /** No client asks for an expiry, so its line has no address. */
  leaseExpired({ id, outcome }: LeaseExpiry): void {
    const ended = "kind" in outcome ? { code: Status.OK, message: "", response: outcome } : outcome;
    const result = resultOf(ended);
    // A refused revocation deleted nothing, and is retried if the lease still exists.
    if (result === "refused") return;
    this.#finish(
      { time: this.#now(), method: "Lease/Expire", result, lease: leaseText(id) },
      ended,
    );
  }

  /** Resolves once every line is in the queue. */
  async close(): Promise<void> {
    this.#waiter.cancelled = true;
    await Promise.all(this.#unverified);
  }

  /**
   * A call can be refused before anybody has looked at its token. The line then waits for the
   * token's signature to be verified, or for its login to be applied.
   */
  #finishCall(call: AuditedCall, fields: Fields, outcome: Outcome): void {
    const needsUser =
      fields.user === undefined &&
      outcome.code !== Status.OK &&
      apiErrorName(outcome.message) !== "invalidAuthToken" &&
      this.#unverified.size < auditLimits.unverifiedLinesMax;
    const verified = needsUser ? call.verifyUser(this.#waiter) : undefined;
    if (verified === undefined) {
      this.#finish(fields, outcome);
      return;
    }
    const written = verified.then((user) => {
      this.#unverified.delete(written);
      this.#finish({ ...fields, user }, outcome);
    });
    this.#unverified.add(written);
  }

  #head(call: AuditedCall, result: Result): Fields {
    const { address, certificate } = call.client;
    const { method, via } = call;
    const user = call.user();
    return { time: this.#now(), user, certificate, address, method: method.name, via, result };
  }

  #finish(fields: Fields, { code, message, response }: Outcome): void {
    if (response !== undefined) responseFields(fields, response);
    if (code !== Status.OK) fields.error = message || (CANCELLATIONS[code] ?? `status ${code}`);
    this.#queue.push(`${JSON.stringify(fields).replace(INVISIBLE, escaped)}\n`);
  }

  #now(): string {
    const timeMs = Math.floor(this.#clock.wallMs());
    if (timeMs !== this.#timeMs) this.#time = new Date(timeMs).toISOString();
    this.#timeMs = timeMs;
    return this.#time;
  }
}

const CANCELLATIONS: Readonly<Record<number, string>> = {
  [Status.CANCELLED]: "context canceled",
  [Status.DEADLINE_EXCEEDED]: "context deadline exceeded",
};

/** "unknown" if the request may have taken effect, or may still do so. */
function resultOf({ code, message }: Outcome): Result {
  if (code === Status.OK) return "ok";
  switch (apiErrorName(message)) {
    // "canceled" is for a write that was dropped before it was proposed.
    case "canceled":
    case "noLeader":
    case "unhealthy":
      return "refused";
    case "timeoutLeaderTransfer":
      return "unknown";
    default:
      return code in CANCELLATIONS || code === Status.UNAVAILABLE ? "unknown" : "refused";
  }
}

/** JSON leaves these raw, but a terminal acts on them: C1 controls, line separators, bidi marks. */
const INVISIBLE = /[\u007f-\u009f\u061c\u200b-\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g;

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
