import type { LoadOptions } from "../../load/load-options.ts";
import type { Operation } from "../../load/operation.ts";
import { headerRevision, ProtoScan } from "../../load/proto-scan.ts";
import { runCount, type Source } from "../../load/session.ts";
import { fieldBytes, putFieldHead } from "../../load/wire-write.ts";
import { withClient } from "../rpc-client.ts";
import { putOperation } from "./put-operation.ts";

/**
 * So many keys stay deleted for a while, so that reads meet some. The pool may grow by this factor,
 * since responses arrive in bursts.
 */
const POOL = { share: 0.01, keysMax: 1000, growthMax: 5 };
/** A delete draws this often for a key that it may take. */
const DRAWS_MAX = 32;
const CHANGING = Number.NaN;

/**
 * The deletes of a mix, and what they leave of a filled key space. A delete takes a key that exists
 * and that no other call is writing, and puts bring the oldest deleted keys back. So every delete
 * deletes a key, the store stays nearly full, and the revision of each change is known.
 *
 *     present --delete sent--> CHANGING --response--> absent --put sent--> CHANGING --> present
 *
 * Rejected: independent puts and deletes. The store then drains at the server's own pace, so a
 * faster server gets more of the cheap calls that find nothing.
 */
export class Deletes {
  /** Deletes that were acknowledged. */
  count = 0;
  /** Keys that reads have asked for, and those among them that they rightly did not find. */
  readonly reads = { keys: 0, misses: 0 };
  /** The newest revision that a write's response has named. */
  revision = 0;
  readonly #source: Source;
  /** For each key, the revision since which it is present; negative if absent; or CHANGING. */
  readonly #since: Float64Array;
  readonly #putsInFlight: Uint32Array;
  /** The oldest first. */
  readonly #absent = new Set<number>();
  /** Keys that are absent or changing. */
  #missing = 0;
  readonly #poolKeys: number;
  readonly #scan = new ProtoScan();

  constructor(source: Source) {
    const { count } = source.keys;
    this.#source = source;
    this.#since = new Float64Array(count);
    this.#putsInFlight = new Uint32Array(count);
    this.#poolKeys = Math.min(POOL.keysMax, Math.ceil(count * POOL.share));
  }

  /** Whether a read at `revision` must find the key; undefined where either result is right. */
  exists(key: number, revision: number): boolean | undefined {
    // Inserted keys lie behind the filled ones, and are never deleted.
    const since = this.#since[key] ?? 0;
    return revision >= Math.abs(since) ? since >= 0 : undefined;
  }

  /** A delete, which must be sent; undefined if no key is free, or if puts must catch up first. */
  next(): Operation | undefined {
    const { keys, prng } = this.#source;
    const filled = this.#since.length;
    if (this.#absent.size > POOL.growthMax * this.#poolKeys || 2 * (this.#missing + 1) > filled)
      return undefined;
    for (let draw = 0; draw < DRAWS_MAX; draw++) {
      const key = keys.pick(prng) % filled;
      if (this.#since[key]! >= 0 && this.#putsInFlight[key] === 0) return this.#delete(key);
    }
    return undefined;
  }

  /** The key for a put that has drawn `drawn`. `endPut` must follow its response. */
  beginPut(drawn: number): number {
    let key = this.#absent.size > this.#poolKeys ? this.#absent.values().next().value! : drawn;
    if (key >= this.#since.length) return key;
    while (Number.isNaN(this.#since[key])) key = (key + 1) % this.#since.length;
    if (this.#since[key]! < 0 && this.#absent.delete(key)) this.#since[key] = CHANGING;
    this.#putsInFlight[key]!++;
    return key;
  }

  endPut(key: number, revision: number): void {
    this.revision = Math.max(this.revision, revision);
    if (key >= this.#since.length) return;
    this.#putsInFlight[key]!--;
    if (!Number.isNaN(this.#since[key])) return;
    this.#since[key] = revision;
    this.#missing--;
  }

  /** Counts the keys, and then puts the deleted ones back for later workloads; returns the errors. */
  async restore(load: LoadOptions): Promise<Record<string, number>> {
    const { keys } = this.#source;
    const filled = this.#since.length;
    const all = { key: keys.key(0), rangeEnd: keys.key(filled), countOnly: true };
    const { count } = await withClient(load, (client) => client.range(all));
    const isRight = count >= filled - this.#missing && count <= filled - this.#absent.size;
    const errors = isRight ? {} : { [`the deletes have left a wrong number of keys, ${count}`]: 1 };
    if (this.#missing === 0) return errors;
    let key = -1;
    const keyOf = (): number => {
      do key++;
      while (this.#since[key]! >= 0);
      return key;
    };
    const put = putOperation({ ...this.#source, keyOf });
    const connections = Math.min(load.connections, this.#missing);
    return { ...(await runCount({ ...load, connections }, put, this.#missing)).errors, ...errors };
  }

  /** `key = 1` of a DeleteRangeRequest; `deleted = 2` of its response. */
  #delete(key: number): Operation {
    const { keys } = this.#source;
    this.#since[key] = CHANGING;
    this.#missing++;
    return {
      path: "/etcdserverpb.KV/DeleteRange",
      makesRevision: true,
      requestBytesMax: fieldBytes(keys.keyBytes),
      write: (into, at) => keys.write(into, putFieldHead(into, at, 1, keys.keyBytes), key),
      check: (bytes, start, end, state) => {
        state.revision = headerRevision(bytes, start, end);
        if (state.revision < 2) return "a delete's response has no header with a revision";
        let deleted = 0;
        const scan = this.#scan.reset(bytes, start, end);
        while (scan.next()) if (scan.field === 2) deleted = scan.varint;
        if (deleted !== 1) return `a delete of one existing key has deleted ${deleted}`;
        this.revision = Math.max(this.revision, state.revision);
        this.#since[key] = -state.revision;
        this.#absent.add(key);
        this.count++;
        return undefined;
      },
    };
  }
}
