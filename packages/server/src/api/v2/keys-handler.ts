import { ApiError } from "@kvorum/api";
import { type Clock, lastingCopy, utf8 } from "@kvorum/base";
import { type Waiter, WorkQueue } from "../../shared/admission/work-queue.ts";
import { writeApart } from "../../shared/http/write-apart.ts";
import type { V2Access } from "./access.ts";
import type { Changes } from "./changes.ts";
import type { V2Event } from "./event.ts";
import { admitMethods, type Exchange, readBody, respondJson } from "./exchange.ts";
import { Form } from "./form.ts";
import { readKey } from "./key-read.ts";
import { type KeyRequest, readKeyRequest } from "./key-request.ts";
import { v2Limits } from "./limits.ts";
import type { Replica } from "./replica.ts";
import { costOf } from "./request-cost.ts";
import type { StoreStats } from "./store-stats.ts";
import { V2Error } from "./v2-error.ts";

export interface KeysHandlerOptions {
  readonly access: V2Access;
  readonly replica: Replica;
  readonly changes: Changes;
  readonly stats: StoreStats;
  readonly clock: Clock;
}

export const KEYS_PATH = "/v2/keys";
const READS = ["GET", "HEAD"];
const FORM = /^\s*application\/x-www-form-urlencoded\s*(;|$)/i;

/** Serves /v2/keys: reads from the replica, changes by transactions, watches of the replica. */
export class KeysHandler {
  readonly #options: KeysHandlerOptions;
  readonly #workQueue: WorkQueue;
  /** Ends each watch that is open. */
  readonly #watching = new Set<() => void>();
  #told: { readonly event: V2Event; readonly line: Buffer } | undefined;

  constructor(options: KeysHandlerOptions) {
    this.#options = options;
    this.#workQueue = new WorkQueue("v2_reads", options.clock);
  }

  endWatches(): void {
    for (const end of [...this.#watching]) end();
  }

  async serve(exchange: Exchange): Promise<void> {
    if (!admitMethods(exchange, ["HEAD", "GET", "PUT", "POST", "DELETE"])) return;
    const { access, replica, changes, stats } = this.#options;
    exchange.response.setHeader("X-Etcd-Cluster-ID", access.clusterId);
    let request: KeyRequest | undefined;
    try {
      request = await this.#read(exchange);
      this.#requireAuthOff();
      if (!request.wait) await exchange.call?.admit(() => costOf(request!, replica));
      await replica.loaded();
      if (exchange.response.destroyed) return;
      if (request.wait) this.#watch(exchange, request);
      else if (READS.includes(request.method)) await this.#get(exchange, request);
      else {
        const event = await changes.make(request, waiterOf(exchange), exchange.call?.access);
        this.#respond(exchange, request, event);
      }
    } catch (error) {
      if (request !== undefined) stats.failed(request);
      refuse(exchange, error);
    }
  }

  /** Also called after a wait: the replica checks no permissions. @throws V2Error */
  #requireAuthOff(): void {
    if (!this.#options.access.standing().isAuthEnabled) return;
    throw new V2Error(110, "Insufficient credentials");
  }

  async #read(exchange: Exchange): Promise<KeyRequest> {
    const { method, path, query, request } = exchange;
    const hasForm = method === "PUT" || method === "POST";
    const isForm = hasForm && FORM.test(request.headers["content-type"]?.toString() ?? "");
    const form = new Form(isForm ? [await readBody(exchange), query] : [query]);
    const key = path.slice(KEYS_PATH.length).replace(/\/$/, "");
    return readKeyRequest({ method, path: key }, form, this.#options.replica.basis.nowMs);
  }

  /** Reads take turns: when a shared watch fires, all its clients may list the same directory. */
  async #get(exchange: Exchange, request: KeyRequest): Promise<void> {
    const { replica } = this.#options;
    if (request.method === "GET" && request.quorum) await replica.confirm(replica.basis.index);
    const respond = () => {
      this.#requireAuthOff();
      this.#respond(exchange, request, readKey(replica.basis, request));
    };
    await this.#workQueue.run(waiterOf(exchange), respond);
  }

  #respond(exchange: Exchange, request: KeyRequest, event: V2Event): void {
    const { action, node, prevNode } = event;
    const isRead = action === "get";
    this.#options.stats.done(event);
    this.#setPosition(exchange, isRead ? this.#options.replica.basis.index : node.modifiedIndex!);
    const isBare = request.noValueOnSuccess && /^(set|compareAndSwap|create|update)$/.test(action);
    const isNew = action === "create" || (action === "set" && prevNode === undefined);
    respondJson(exchange, isNew ? 201 : 200, lineOf(isBare ? { action } : event));
  }

  /** The headers are sent at once, so that the client knows where its watch starts. */
  #watch(exchange: Exchange, request: KeyRequest): void {
    this.#requireAuthOff();
    exchange.call?.admitWatch();
    const { response } = exchange;
    const { path, recursive, stream, waitIndex: since } = request;
    const { replica } = this.#options;
    const { index } = replica.basis;
    const early: V2Event[] = [];
    let take = (event: V2Event) => void early.push(event);
    const stop = replica.watchers.watch({ path, recursive, stream, since }, index, (event) =>
      take(event),
    );
    const end = () => {
      stop();
      if (this.#watching.delete(end)) exchange.call?.watchEnded();
      response.end();
    };
    this.#watching.add(end);
    exchange.call?.watches();
    response.on("close", end);
    this.#setPosition(exchange, index);
    response.writeHead(200, { "Content-Type": "application/json" });
    writeApart(response, "");
    take = (event) => {
      if (!this.#watching.has(end)) return;
      const line = this.#sharedLineOf(event);
      exchange.call?.sent(200, line.length);
      writeApart(response, line);
      if (!stream || response.writableLength > v2Limits.unsentBytesMax) end();
    };
    for (const event of early) take(event);
  }

  /** An event's watches are notified in a row and share its line; a stalled watch retains it. */
  #sharedLineOf(event: V2Event): Buffer {
    if (this.#told?.event !== event) this.#told = { event, line: lastingCopy(utf8(lineOf(event))) };
    return this.#told.line;
  }

  #setPosition({ response }: Exchange, index: number): void {
    const { term, committedIndex } = this.#options.access.standing();
    response.setHeader("X-Etcd-Index", String(index));
    response.setHeader("X-Raft-Index", String(committedIndex));
    response.setHeader("X-Raft-Term", String(term));
  }
}

/** It is cancelled once the client has disconnected. */
function waiterOf({ request, response }: Exchange): Waiter {
  return {
    peer: request.socket,
    get cancelled() {
      return response.destroyed;
    },
  };
}

function lineOf({ action, node, prevNode }: Partial<V2Event>): string {
  return `${JSON.stringify({ action, node, prevNode })}\n`;
}

function refuse(exchange: Exchange, error: unknown): void {
  if (!(error instanceof V2Error || error instanceof ApiError)) throw error;
  const refusal = error instanceof V2Error ? error : new V2Error(300, error.message);
  exchange.response.setHeader("X-Etcd-Index", String(refusal.index));
  respondJson(exchange, refusal.status, `${JSON.stringify(refusal)}\n`);
}
