import type { IncomingMessage } from "node:http";
import { apiError } from "@kvorum/api";
import { type Clock, fitsReserve, messageOf, startLivenessTimer } from "@kvorum/base";
import { type MethodTable, type Peer, Status, UploadBudget } from "@kvorum/grpc";
import { Holders } from "../../shared/admission/holders.ts";
import { hostOf } from "../../shared/admission/host-of.ts";
import { type Waiter, WorkQueue } from "../../shared/admission/work-queue.ts";
import type { HttpHandler, HttpRequest, HttpResponse } from "../../shared/http/handler.ts";
import type { CallContext, Traffic } from "./call-context.ts";
import { CallMetadata, readTimeoutMs } from "./call-metadata.ts";
import { type GatewayLimits, gatewayLimits } from "./limits.ts";
import { LongJson } from "./long-json.ts";
import { refusalOf } from "./refusal.ts";
import { type HeldBodies, readMessages, valueBytesMaxOf } from "./request-messages.ts";
import { respondRefusal } from "./respond-json.ts";
import { createRoutes, type Route } from "./routes.ts";
import { StreamJsonCall } from "./stream-json-call.ts";
import { UnaryJsonCall } from "./unary-json-call.ts";
import { UnreadJson } from "./unread-json.ts";
import type { WebSocketServer } from "./websocket-server.ts";

export interface JsonGatewayOptions {
  /** The same guarded methods that the gRPC server has. */
  readonly methods: MethodTable;
  readonly clock: Clock;
  /** Limit on the encoded size of one client message. */
  readonly messageBytesMax: number;
  /** Overrides of the default limits. */
  readonly limits?: Partial<GatewayLimits>;
}

/**
 * Serves the API as JSON under /v3/, like etcd's grpc-gateway. A request becomes an in-process call
 * of the same method that gRPC clients call, and the method's response becomes the HTTP response.
 *
 * ```
 *  body -> JSON values -> message -> Method (guard, service) -> message -> JSON -> response
 *  paced-body.ts, request-messages.ts      unary-json-call.ts, stream-json-call.ts, long-json.ts
 * ```
 *
 * A very long message goes through streamed-json.ts. A WebSocket becomes such a request and
 * response in websocket-server.ts.
 */
export class JsonGateway {
  readonly #options: JsonGatewayOptions;
  /** Built on the first request, since most members never get one. */
  #routes: ReadonlyMap<string, Route> | undefined;
  readonly #limits: GatewayLimits;
  readonly #held: HeldBodies = { bytes: 0 };
  readonly #traffic: Traffic = { receivedBytes: 0, sentBytes: 0 };
  readonly #workQueue: WorkQueue;
  /** Separate from `#workQueue`, so that short requests don't wait behind long bodies. */
  readonly #bodyQueue: WorkQueue;
  readonly #uploadBudget: UploadBudget;
  readonly #unread: UnreadJson;
  readonly #longResponses: LongJson;
  /** A separate queue: streams ignore its backpressure, and would starve the reads. */
  readonly #longLines: LongJson;
  readonly #streamedResponses = new Set<object>();
  /** Loaded on the first handshake, since most members never get one. */
  #webSockets: Promise<WebSocketServer> | undefined;
  /** The open calls, each with its client's address. */
  readonly #calls = new Map<UnaryJsonCall | StreamJsonCall, string>();
  /**
   * Short-lived calls whose request is complete. A drain waits for them, even if they are queued.
   */
  readonly #awaited = new WeakSet<object>();
  /** How many calls of each kind each address has open. */
  readonly #shortLived = new Holders();
  readonly #longLived = new Holders();
  #onDrained: (() => void) | undefined;
  #isDraining = false;

  constructor(options: JsonGatewayOptions) {
    this.#options = options;
    this.#workQueue = new WorkQueue("json_requests", options.clock);
    this.#limits = { ...gatewayLimits, ...options.limits };
    this.#bodyQueue = new WorkQueue("json_bodies", options.clock);
    this.#uploadBudget = new UploadBudget(options.clock, this.#limits.uploadsBytesMax);
    this.#unread = new UnreadJson(options.clock, this.#limits.unreadBytesMax, () => {
      this.#longResponses.resume();
      this.#longLines.resume();
    });
    this.#longResponses = new LongJson(options.clock, this.#limits, this.#unread);
    this.#longLines = new LongJson(options.clock, this.#limits, this.#unread);
  }

  /** Serves a request whose path begins with /v3/. */
  readonly handler: HttpHandler = (request, response) => {
    if (request.upgrade) {
      this.#upgrade(request as IncomingMessage, response);
      return;
    }
    this.#routes ??= createRoutes(this.#options.methods);
    const route = this.#routes.get(pathOf(request));
    if (route === undefined) {
      respondRefusal(response, { code: Status.NOT_FOUND, message: "Not Found" });
    } else if (request.method !== "POST") {
      respondRefusal(response, { code: Status.UNIMPLEMENTED, message: "Method Not Allowed" });
    } else this.#call(route, request, response);
  };

  /** The calls' traffic, in bytes of gRPC messages, because etcd's gateway is a gRPC client. */
  stat(): Readonly<Traffic> {
    return this.#traffic;
  }

  /** What large requests hold of their budget. */
  get uploadBytes(): number {
    return this.#uploadBudget.usedBytes;
  }

  /**
   * Refuses new calls and those whose request is incomplete. Calls in flight end by themselves, or
   * are ended by their services.
   */
  drain(): Promise<void> {
    this.#isDraining = true;
    const { code, message } = refusalOf(apiError("stopped"));
    for (const call of [...this.#calls.keys()]) {
      if (!call.callEnd.hasBegun && !this.#awaited.has(call)) call.fail(code, message);
    }
    if (this.#calls.size === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onDrained = resolve;
    });
  }

  #upgrade(handshake: IncomingMessage, response: HttpResponse): void {
    this.#webSockets ??= this.#loadWebSockets();
    this.#webSockets.then(
      (server) => server.accept(handshake),
      (error: unknown) => {
        this.#webSockets = undefined;
        const message = `failed to load the WebSocket server: ${messageOf(error)}`;
        respondRefusal(response, { code: Status.INTERNAL, message });
      },
    );
  }

  async #loadWebSockets(): Promise<WebSocketServer> {
    const { WebSocketServer } = await import("./websocket-server.ts");
    const limits = this.#limits;
    return new WebSocketServer({
      handler: this.handler,
      messageBytesMax: valueBytesMaxOf({ ...this.#options, limits }),
      held: this.#held,
      heldBytesMax: limits.heldBodyBytesMax,
    });
  }

  #call(route: Route, request: HttpRequest, response: HttpResponse): void {
    // The client may have gone while the web console's host waited for a member.
    if (response.destroyed) return;
    const timeout = request.headers["grpc-timeout"]?.toString();
    const timeoutMs = readTimeoutMs(timeout);
    if (timeoutMs === undefined) {
      const message = `invalid grpc-timeout: ${timeout}`;
      respondRefusal(response, { code: Status.INVALID_ARGUMENT, message });
      return;
    }
    if (this.#isDraining) {
      respondRefusal(response, refusalOf(apiError("stopped")));
      return;
    }
    if (!this.#hasSlot(route, hostOf(request.socket))) {
      respondRefusal(response, { code: Status.RESOURCE_EXHAUSTED, message: "too many open calls" });
      return;
    }
    const { clock } = this.#options;
    const context = {
      route,
      response,
      clock,
      limits: this.#limits,
      traffic: this.#traffic,
      deadlineMs: clock.nowMs() + timeoutMs,
      metadata: new CallMetadata(request.headers),
      peer: { ...peerOf(request), sendBuffer: this.#longResponses },
      longJson: route.json.givesStream ? this.#longLines : this.#longResponses,
      streamedResponses: this.#streamedResponses,
      unread: this.#unread,
    };
    if (route.json.takesStream) this.#openStream(context, request);
    else this.#callOnce(context, request);
  }

  /** Calls a method that takes one message, whether it returns one or a stream. */
  #callOnce(context: Omit<CallContext, "onOver">, request: HttpRequest): void {
    const { route, response, clock } = context;
    let message: Buffer = NO_MESSAGE;
    const onOver = () => {
      bodyTimer.clear();
      stopReading();
      this.#over(call, route);
    };
    const call = route.json.givesStream
      ? new StreamJsonCall({ ...context, onOver })
      : new UnaryJsonCall({ ...context, onOver });
    this.#add(call, route);
    const end = call.callEnd;
    const bodyTimer = startLivenessTimer(clock, this.#limits.bodyTimeoutMs, () => {
      if (end.cancel(Status.CANCELLED)) response.destroy();
    });
    const stopReading = readMessages(request, route.json, {
      ...this.#reading(call, this.#uploadBudget),
      onMessage: (found) => {
        message = found;
      },
      onEnd: () => {
        bodyTimer.clear();
        if (!isLongLived(route)) this.#awaited.add(call);
        // After a burst, some clients may have gone by the time their queued calls begin.
        void this.#workQueue.run(call, begin);
      },
      onRefusal: (refusal) => {
        if (end.finish(refusal.code)) respondRefusal(response, refusal);
      },
    });
    const begin = () => {
      if (!end.begin()) return;
      const { method } = route;
      if (call instanceof UnaryJsonCall) {
        context.traffic.receivedBytes += message.length;
        call.leaveUploads = stopReading;
        if (method.kind === "unary") method.handle(call, message);
        return;
      }
      if (method.kind === "stream") method.open(call);
      call.receive(message);
      call.halfClose();
    };
    response.on("close", () => end.cancel(Status.CANCELLED));
  }

  /** As in etcd, a body that is not valid JSON half-closes the stream and gets no error. */
  #openStream(context: Omit<CallContext, "onOver">, request: HttpRequest): void {
    const { route, response } = context;
    const onOver = () => {
      stopReading();
      this.#over(call, route);
    };
    const call = new StreamJsonCall({ ...context, onOver });
    this.#add(call, route);
    const stopReading = readMessages(request, route.json, {
      ...this.#reading(call, undefined),
      onMessage: (message) => call.receive(message),
      onEnd: () => call.halfClose(),
      onRefusal: (refusal, why) => (why === "limit" ? call.abort(refusal) : call.halfClose()),
    });
    response.on("close", () => call.callEnd.cancel(Status.CANCELLED));
    if (call.callEnd.begin() && route.method.kind === "stream") route.method.open(call);
  }

  #reading(call: Waiter, uploadBudget: UploadBudget | undefined) {
    const { clock, messageBytesMax } = this.#options;
    const workQueue = this.#bodyQueue;
    return {
      clock,
      call,
      workQueue,
      uploadBudget,
      held: this.#held,
      limits: this.#limits,
      messageBytesMax,
    };
  }

  /** Beyond the limit lies a reserve of a quarter as many slots, for addresses that hold few. */
  #hasSlot(route: Route, host: string): boolean {
    const { openCallsMax, longLivedCallsMax } = this.#limits;
    const max = isLongLived(route) ? longLivedCallsMax : openCallsMax;
    const holders = this.#holdersOf(route);
    if (holders.total < max) return true;
    return fitsReserve({ held: holders.of(host) + 1, free: max + max / 4 - holders.total - 1 });
  }

  #holdersOf(route: Route): Holders {
    return isLongLived(route) ? this.#longLived : this.#shortLived;
  }

  #add(call: UnaryJsonCall | StreamJsonCall, route: Route): void {
    const host = hostOf(call.peer.socket);
    this.#calls.set(call, host);
    this.#holdersOf(route).add(host, 1);
  }

  #over(call: UnaryJsonCall | StreamJsonCall, route: Route): void {
    this.#streamedResponses.delete(call);
    const host = this.#calls.get(call);
    if (host !== undefined) this.#holdersOf(route).add(host, -1);
    this.#calls.delete(call);
    if (this.#calls.size === 0) this.#onDrained?.();
  }
}

/** These wait for other calls, such as an unlock, and must not use up those calls' slots. */
const WAITING_PATHS = ["/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"];

function isLongLived({ json }: Route): boolean {
  return json.givesStream || WAITING_PATHS.includes(json.path);
}

const NO_MESSAGE = Buffer.alloc(0);

/** The request's path, unescaped and without the query. */
function pathOf(request: HttpRequest): string {
  const raw = (request.url ?? "").split("?", 1)[0]!;
  try {
    return decodeURIComponent(raw);
  } catch {
    return raw;
  }
}

/** The client of an HTTP request, as a `Peer` for the services. */
export function peerOf({ socket }: HttpRequest): Peer {
  const { remoteAddress = "", remotePort = 0 } = socket;
  return { socket, address: `${remoteAddress}:${remotePort}`, state: undefined };
}
