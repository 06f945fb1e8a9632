import { apiError, apiErrorName, apiErrorText, etcdserverpb } from "@kvorum/api";
import { Fifo, type Timer } from "@kvorum/base";
import { SeenHistory } from "@kvorum/base/keyspace";
import { Status } from "@kvorum/grpc/wire";
import { ClientError, closedError, statusError } from "../client-error.ts";
import { limits } from "../limits.ts";
import { received, type WatchResponse } from "../responses.ts";
import { ReconnectingStream } from "../retry/reconnecting-stream.ts";
import { method, whyUnsendable } from "../transport/method.ts";
import type { Transport } from "../transport/transport.ts";
import { Watcher, type WatcherHost, type WatcherOptions } from "./watcher.ts";

const HISTORY_HEADER = "kvorum-history";

const { WatchDefinition } = etcdserverpb;
const WATCH = method(WatchDefinition, WatchDefinition.methods.watch);

/** Receives the server's response to each watcher's create request. */
export interface HubOwner {
  created(watcher: Watcher): void;
  /** The owner takes the watcher over, to fail it or move it to another hub. */
  refused(hub: WatchHub, watcher: Watcher, reason: ClientError): void;
  /** Requests progress on all hubs. */
  requestProgress(): void;
}

/**
 * Multiplexes a client's watchers over one stream, as clientv3 does. A watcher is in one of four
 * states:
 *
 *   pending --created--> live --canceled--> ended
 *      ^                  |  \
 *      |   stream broken  |   too much unread
 *      +------------------+     \
 *      +---- all was read ---- behind
 *
 * A broken stream is opened again at the next endpoint, and every watcher that was on it resumes
 * after the last revision that it saw. A watcher that reads too slowly is taken off and comes back
 * the same way, so that it neither fills the memory nor holds up the others.
 *
 * A server with another history, as after a restore, refuses the new stream. Every watcher that has
 * a revision to resume from then fails.
 *
 * A proxy resets a stream that stays silent, and a watcher that has heard nothing would resume at an
 * old revision, which may be compacted. So the hub asks for progress by itself. It asks only Kvorum,
 * since older releases of etcd report progress while a watcher is still behind.
 *
 * Servers respond to creates in order, under the ids that were asked for, so many may be in flight.
 * etcd's grpc-proxy does neither: at the first such response all watchers restart, one at a time.
 */
export class WatchHub implements WatcherHost {
  readonly #transport: Transport;
  readonly #owner: HubOwner;
  readonly #stream: ReconnectingStream<etcdserverpb.WatchRequest, etcdserverpb.WatchResponse>;
  readonly #history = new SeenHistory();
  #nextId = FIRST_ID;
  /**
   * How the server responds to creates. "in doubt": it refused one of several without naming its
   * id.
   */
  #createStyle: "unknown" | "as asked" | "in doubt" | "as it likes" = "unknown";
  /** Creates that were sent and have no response yet, in the order of the responses. */
  readonly #pending = new Fifo<{ id: bigint; watcher: Watcher }>();
  readonly #live = new Map<bigint, Watcher>();
  /** The id under which each watcher was last live. */
  readonly #ids = new WeakMap<Watcher, bigint>();
  readonly #behind = new Set<Watcher>();
  /** Waiting for a stream, or for their turn on it. */
  readonly #idle = new Set<Watcher>();
  /** The events so far of each fragmented response. */
  readonly #fragments = new Map<bigint, WatchResponse>();
  #progressTimer: Timer | undefined;
  /** The user's latest request for progress. Responses to the hub's own reach no reader. */
  #progressRequest: "none" | "open" | "served" = "none";

  constructor(transport: Transport, owner: HubOwner) {
    this.#transport = transport;
    this.#owner = owner;
    this.#stream = new ReconnectingStream(transport, WATCH, {
      reopenWaitMsMax: limits.reopenWaitMsMax,
      metadata: () => ({ [HISTORY_HEADER]: this.#history.text }),
      receivedMetadata: (metadata) =>
        this.#history.noteStream(metadata[HISTORY_HEADER]?.toString()),
      opened: () => {
        this.#askForProgressAfter(limits.firstProgressMs);
        this.#startIdle();
      },
      received: (message) => this.#receive(received(message)),
      broken: (error, isFinal) => this.#broken(error, isFinal),
    });
  }

  add(options: WatcherOptions): Watcher {
    const watcher = new Watcher(options, this);
    const value = options.request;
    const fault = whyUnsendable(WATCH, { requestUnion: { $case: "createRequest", value } });
    if (options.signal?.aborted) watcher.cancel();
    else if (fault !== undefined) watcher.fail(fault);
    else if (this.#transport.isClosed) watcher.fail(closedError());
    else this.#start(watcher);
    return watcher;
  }

  get isUnused(): boolean {
    return this.#live.size + this.#pending.length + this.#idle.size + this.#behind.size === 0;
  }

  /** Takes a watcher that another hub's stream has refused. */
  adopt(watcher: Watcher, from: WatchHub): void {
    this.#history.inherit(from.#history);
    watcher.host = this;
    this.#start(watcher);
  }

  close(): void {
    this.#failAll(closedError());
    this.#progressTimer?.clear();
    this.#stream.end();
  }

  remove(watcher: Watcher): void {
    this.#idle.delete(watcher);
    this.#behind.delete(watcher);
    // A pending watcher is cancelled when its response arrives, since only then is its id certain.
    this.#takeOff(watcher);
    this.#endIfUnused();
  }

  drained(watcher: Watcher): void {
    if (this.#behind.delete(watcher)) this.#start(watcher);
  }

  requestProgress(): void {
    this.#owner.requestProgress();
  }

  /** For the watchers of this stream. */
  writeProgressRequest(): void {
    this.#progressRequest = "open";
    this.#stream.write(PROGRESS_REQUEST);
  }

  /** The wait doubles, so that a new stream soon learns its revision and an old one asks rarely. */
  #askForProgressAfter(waitMs: number): void {
    this.#progressTimer?.clear();
    this.#progressTimer = this.#transport.clock.every(waitMs, () => {
      if (this.#progressRequest === "served") this.#progressRequest = "none";
      if (this.#history.isFromKvorum) this.#stream.write(PROGRESS_REQUEST);
      this.#askForProgressAfter(Math.min(2 * waitMs, limits.progressMsMax));
    });
  }

  #start(watcher: Watcher): void {
    if (!this.#stream.isOpen || this.#mustWait) {
      this.#idle.add(watcher);
      void this.#stream.open();
      return;
    }
    const id = this.#nextId++;
    this.#pending.push({ id, watcher });
    // Without progress notifications, a quiet key's watcher would resume at a compacted revision.
    const value = { ...watcher.request, watchId: id, progressNotify: true };
    this.#stream.write({ requestUnion: { $case: "createRequest", value } });
  }

  #startIdle(): void {
    for (const watcher of this.#idle) {
      if (!this.#stream.isOpen || this.#mustWait) break;
      this.#idle.delete(watcher);
      this.#start(watcher);
    }
    this.#endIfUnused();
  }

  #broken(error: ClientError, isFinal: boolean): boolean {
    this.#forgetStream();
    if (error.refusal === "historyChanged") this.#failResumed(error);
    else if (isFinal) this.#failAll(error);
    return this.#idle.size > 0;
  }

  /** A watcher "from now on" that no server has created yet can begin in the new history. */
  #failResumed(error: ClientError): void {
    const fresh = [...this.#idle].filter(({ request }) => request.startRevision === 0);
    for (const watcher of fresh) this.#idle.delete(watcher);
    this.#failAll(error);
    for (const watcher of fresh) this.#idle.add(watcher);
  }

  #forgetStream(): void {
    this.#progressTimer?.clear();
    this.#history.noteStream();
    for (const { watcher } of this.#pending.takeAll()) {
      if (!watcher.isEnded) this.#idle.add(watcher);
    }
    for (const watcher of this.#live.values()) this.#idle.add(watcher);
    this.#live.clear();
    this.#fragments.clear();
  }

  #receive(response: WatchResponse): void {
    this.#history.noteHeader(response.header);
    if (response.created) this.#created(response);
    if (response.canceled) {
      this.#canceled(response);
    } else if (response.watchId === PROGRESS_TO_ALL) {
      for (const [id, watcher] of this.#live) this.#deliver(id, watcher, response);
      if (this.#progressRequest === "open") this.#progressRequest = "served";
    } else if (!response.created) {
      const watcher = this.#live.get(response.watchId);
      if (watcher === undefined) return;
      const whole = this.#whole(response);
      if (whole !== undefined) this.#deliver(response.watchId, watcher, whole);
    }
  }

  #created(response: WatchResponse): void {
    const next = this.#pending.first;
    if (next === undefined) return;
    if (response.watchId === next.id) {
      if (this.#createStyle !== "as it likes") this.#createStyle = "as asked";
    } else if (this.#mayBeForAnother(response)) {
      this.#createStyle = response.canceled ? "in doubt" : "as it likes";
      this.#stream.end();
      this.#forgetStream();
      if (this.#idle.size > 0) void this.#stream.open();
      return;
    }
    this.#pending.shift();
    const { watcher } = next;
    if (!response.canceled) this.#makeLive(watcher, response);
    else if (!watcher.isEnded) this.#owner.refused(this, watcher, reasonOf(response));
    this.#startIdle();
  }

  get #isOneByOne(): boolean {
    return this.#createStyle === "in doubt" || this.#createStyle === "as it likes";
  }

  get #mustWait(): boolean {
    return this.#isOneByOne && this.#pending.length > 0;
  }

  /**
   * Whether a response that lacks the first pending id may be for another create. Refusals have no
   * id.
   */
  #mayBeForAnother({ canceled }: WatchResponse): boolean {
    if (this.#isOneByOne) return false;
    return !canceled || (this.#createStyle === "unknown" && this.#pending.length > 1);
  }

  #makeLive(watcher: Watcher, response: WatchResponse): void {
    this.#owner.created(watcher);
    this.#live.set(response.watchId, watcher);
    this.#ids.set(watcher, response.watchId);
    // Pin "from now on" to a revision, so that a reconnection misses nothing.
    if (watcher.request.startRevision === 0) {
      watcher.request.startRevision = response.header.revision + 1;
    }
    if (watcher.isEnded) this.#takeOff(watcher);
  }

  #canceled(response: WatchResponse): void {
    const watcher = this.#live.get(response.watchId);
    if (watcher === undefined) return;
    // The server keeps a compacted watch until the client cancels it. Until then, no watcher on the
    // stream gets progress notifications.
    this.#cancelAt(response.watchId);
    watcher.fail(reasonOf(response));
    this.#endIfUnused();
  }

  /** Reassembles a fragmented response; undefined until the last fragment. */
  #whole(response: WatchResponse): WatchResponse | undefined {
    const earlier = this.#fragments.get(response.watchId);
    if (earlier !== undefined) {
      for (const event of response.events) earlier.events.push(event);
    }
    if (response.fragment) {
      if (earlier === undefined) this.#fragments.set(response.watchId, response);
      return undefined;
    }
    this.#fragments.delete(response.watchId);
    return earlier === undefined ? response : { ...response, events: earlier.events };
  }

  #deliver(id: bigint, watcher: Watcher, response: WatchResponse): void {
    const { request } = watcher;
    const last = response.events.at(-1)?.kv?.modRevision;
    // An event may move the revision back: etcd 3.4 reports progress while watchers are behind.
    if (last !== undefined) request.startRevision = last + 1;
    else request.startRevision = Math.max(request.startRevision, response.header.revision + 1);
    const isToAll = response.watchId === PROGRESS_TO_ALL;
    const isAsked = isToAll ? this.#progressRequest !== "none" : request.progressNotify;
    if (last === undefined && !isAsked) return;
    watcher.push(response);
    if (!watcher.isFull) return;
    this.#behind.add(watcher);
    this.#cancelAt(id);
  }

  #takeOff(watcher: Watcher): void {
    const id = this.#ids.get(watcher);
    if (id !== undefined && this.#live.get(id) === watcher) this.#cancelAt(id);
  }

  #cancelAt(id: bigint): void {
    this.#live.delete(id);
    this.#fragments.delete(id);
    this.#stream.write({ requestUnion: { $case: "cancelRequest", value: { watchId: id } } });
  }

  /** Without a watcher there is no stream, so that it does not keep the process alive. */
  #endIfUnused(): void {
    if (!this.isUnused) return;
    this.#progressTimer?.clear();
    this.#stream.end();
    this.#history.forget();
  }

  #failAll(error: ClientError): void {
    const all = [...this.#idle, ...this.#live.values(), ...this.#behind];
    for (const watcher of all) watcher.fail(error);
    for (const { watcher } of this.#pending.takeAll()) watcher.fail(error);
    this.#idle.clear();
    this.#live.clear();
    this.#behind.clear();
    this.#history.forget();
  }
}

/** Far above the ids that a server assigns itself, so that none is mistaken for ours. */
const FIRST_ID = 1_000_001n;

const PROGRESS_REQUEST = { requestUnion: { $case: "progressRequest", value: {} } } as const;

/** The watch id of a progress notification that was asked for. */
const PROGRESS_TO_ALL = -1n;

function reasonOf(response: WatchResponse): ClientError {
  const { compactRevision, cancelReason } = response;
  const details = { grpcCode: Status.OUT_OF_RANGE, watchResponse: response };
  if (compactRevision > 0) {
    const text = apiErrorText("compacted");
    return new ClientError("OUT_OF_RANGE", text, { ...details, compactRevision });
  }
  if (cancelReason === "") {
    return new ClientError("OUT_OF_RANGE", apiErrorText("futureRevision"), details);
  }
  // A refusal comes as Go prints it: "rpc error: code = PermissionDenied desc = " and its text.
  const text = cancelReason.replace(/^rpc error: code = \w+ desc = /, "");
  const refusal = apiErrorName(text);
  const code = refusal === undefined ? Status.FAILED_PRECONDITION : apiError(refusal).code;
  return statusError(code, text, details);
}
