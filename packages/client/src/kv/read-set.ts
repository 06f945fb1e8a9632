import { bytesToLatin1 } from "@kvorum/base";
import { asClientError, type ClientError } from "../client-error.ts";
import { limits } from "../limits.ts";
import type { KeyValue } from "../responses.ts";
import type { Deadline } from "../retry/deadline.ts";
import type { Kv } from "./kv.ts";
import { type Comparison, compare, op } from "./txn.ts";

/** Undefined if the key does not exist. */
type Pair = KeyValue | undefined;

/**
 * The reads of one attempt of `Kv.transact`. They all hold at one revision. Concurrent reads share
 * requests, and one request is in flight at a time, since the first chooses the revision.
 *
 * If that revision is compacted, the set moves to the newest, provided that no key in it has changed.
 * Otherwise it is outdated, and its open reads never settle. To reject them would end the process
 * whenever the caller has derived a promise from one and is not awaiting it yet.
 */
export class ReadSet {
  /** 0 until the first read has its response. */
  revision = 0;
  readonly #kv: Kv;
  readonly #deadline: Deadline;
  readonly #onOutdated: () => void;
  /** By key, in Latin-1. */
  readonly #reads = new Map<string, Promise<Pair>>();
  /** The reads that have their response. */
  readonly #seen: { readonly key: Buffer; readonly modRevision: number }[] = [];
  /** The reads that are yet to be sent. */
  #batch: { readonly keys: Buffer[]; readonly pairs: Promise<Pair[]> } | undefined;
  #lastBatch: Promise<unknown> = Promise.resolve();
  #keysPerRequest: number = limits.readsPerRequestMax;

  constructor(kv: Kv, deadline: Deadline, onOutdated: () => void) {
    this.#kv = kv;
    this.#deadline = deadline;
    this.#onOutdated = onOutdated;
  }

  /** Keeps `key`, and the pair that it resolves to. */
  get(key: Buffer): Promise<Pair> {
    const name = bytesToLatin1(key);
    if (!this.#reads.has(name)) this.#reads.set(name, this.#addToBatch(key));
    return this.#reads.get(name)!;
  }

  /** Waits for all reads. @returns the conditions that none of their keys has changed */
  async conditions(): Promise<Comparison[]> {
    await this.#lastBatch;
    return this.#seen.map(({ key, modRevision }) => compare.modRevision(key, "=", modRevision));
  }

  #addToBatch(key: Buffer): Promise<Pair> {
    if (this.#batch === undefined) {
      const keys: Buffer[] = [];
      this.#batch = { keys, pairs: this.#lastBatch.then(() => this.#readBatch(keys)) };
      this.#lastBatch = this.#batch.pairs;
    }
    const at = this.#batch.keys.push(key) - 1;
    return this.#batch.pairs.then((pairs) => pairs[at]);
  }

  async #readBatch(keys: readonly Buffer[]): Promise<Pair[]> {
    this.#batch = undefined;
    let pairs = await this.#read(keys);
    while (pairs === "compacted") {
      this.revision = 0;
      const now = await this.#read(this.#seen.map(({ key }) => key));
      if (now === "compacted") continue;
      if (this.#seen.some(({ modRevision }, i) => modRevision !== (now[i]?.modRevision ?? 0))) {
        this.#onOutdated();
        return new Promise(() => undefined);
      }
      pairs = await this.#read(keys);
    }
    for (const [i, key] of keys.entries()) {
      this.#seen.push({ key, modRevision: pairs[i]?.modRevision ?? 0 });
    }
    return pairs;
  }

  /** Sends as many requests as the limits demand. The client can't ask the server for its own. */
  async #read(keys: readonly Buffer[]): Promise<Pair[] | "compacted"> {
    const pairs: Pair[] = [];
    while (pairs.length < keys.length) {
      const some = keys.slice(pairs.length, pairs.length + this.#keysPerRequest);
      const success = some.map((key) => op.get(key, { revision: this.revision }));
      try {
        const { header, results } = await this.#kv.txn({ success }, this.#deadline.options);
        this.revision ||= header.revision;
        for (const { kvs } of results) pairs.push(kvs[0]);
      } catch (cause) {
        const error = asClientError(cause);
        if (error.refusal === "compacted") return "compacted";
        if (some.length === 1 || !isTooLarge(error)) throw error;
        this.#keysPerRequest = Math.ceil(some.length / 2);
      }
    }
    return pairs;
  }
}

/** The last case is gRPC's own limit on a request or a response. */
function isTooLarge({ code, refusal }: ClientError): boolean {
  if (refusal === "tooManyOps" || refusal === "requestTooLarge") return true;
  return refusal === undefined && code === "RESOURCE_EXHAUSTED";
}
