import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import { connectAll } from "../load/connect-all.ts";
import { SILENCE_MS_MAX } from "../wire/silence-watch.ts";
import type { TlsOptions } from "../wire/transport.ts";
import { RpcClient, withClient } from "../workloads/rpc-client.ts";

/** The time between two puts, and so the shortest pause that can be measured. */
export const PUT_INTERVAL_MS = 5;
/**
 * A put that has no response for this long, while later ones get theirs, counts as failed. etcd
 * would fail it after 7 s, since it doesn't repeat a proposal that a dead leader has lost.
 */
export const OVERDUE_MS = 1000;
const VALUE_BYTES = 256;
const ALL_KEYS = { key: Buffer.from("pauses/"), rangeEnd: Buffer.from("pauses0") };

/** One put of a key that no other put has. */
export interface Put {
  readonly key: string;
  readonly startedMs: number;
  outcome?: { readonly endedMs: number; readonly revision: number } | "failed";
}

/** Starts a put every few milliseconds at one member, whether or not the earlier ones have ended. */
export class SteadyWriter implements Disposable {
  readonly puts: Put[] = [];
  readonly #tls: TlsOptions | undefined;
  /** The newest is last, and gets the puts. */
  readonly #clients: RpcClient[] = [];
  readonly #timer = nodeClock.every(PUT_INTERVAL_MS, () => void this.#put());
  #endpoint: string | undefined;

  constructor(tls: TlsOptions | undefined) {
    this.#tls = tls;
  }

  get endpoint(): string | undefined {
    return this.#endpoint;
  }

  /** Sends further puts to this member, and waits for those in flight. @throws BenchError */
  async moveTo(endpoint: string): Promise<void> {
    const [connection] = await connectAll(this.#access(endpoint));
    this.#clients.push(new RpcClient(connection!));
    this.#endpoint = endpoint;
    await this.#drain();
  }

  /** Waits until a put that starts from now on is acknowledged. @throws BenchError "SERVER" */
  async acknowledged(): Promise<void> {
    const [first, untilMs] = [this.puts.length, nodeClock.nowMs() + SILENCE_MS_MAX];
    while (!this.puts.slice(first).some(({ outcome }) => typeof outcome === "object")) {
      if (nodeClock.nowMs() > untilMs) {
        throw new BenchError("SERVER", `no put was acknowledged for ${SILENCE_MS_MAX / 1000} s`);
      }
      await sleep(PUT_INTERVAL_MS);
    }
  }

  /** Starts no more puts, and gives up those that are overdue. */
  async finish(): Promise<void> {
    this.#timer.clear();
    await this.#drain();
    this[Symbol.dispose]();
  }

  /** Counts the acknowledged puts that this member doesn't have. @throws BenchError */
  async lostAt(endpoint: string): Promise<number> {
    const { kvs } = await withClient(this.#access(endpoint), (client) => client.range(ALL_KEYS));
    const stored = new Map(kvs.map((record) => [String(record.key), record]));
    return this.puts.filter(({ key, outcome }) => {
      if (typeof outcome !== "object") return false;
      const record = stored.get(key);
      return record?.modRevision !== outcome.revision || !valueFor(key).equals(record.value);
    }).length;
  }

  [Symbol.dispose](): void {
    this.#timer.clear();
    for (const { connection } of this.#clients) connection.close();
  }

  async #put(): Promise<void> {
    const client = this.#clients.at(-1);
    if (client === undefined) return;
    const put: Put = { key: `pauses/${this.puts.length}`, startedMs: nodeClock.nowMs() };
    this.puts.push(put);
    try {
      const { header } = await client.put({ key: Buffer.from(put.key), value: valueFor(put.key) });
      put.outcome = { endedMs: nodeClock.nowMs(), revision: header?.revision ?? 0 };
    } catch (error) {
      if (!(error instanceof BenchError)) throw error;
      put.outcome = "failed";
    }
  }

  async #drain(): Promise<void> {
    const begun = this.puts.slice();
    const isAwaited = ({ outcome, startedMs }: Put): boolean =>
      outcome === undefined && nodeClock.nowMs() - startedMs < OVERDUE_MS;
    while (begun.some(isAwaited)) await sleep(PUT_INTERVAL_MS);
  }

  #access(endpoint: string) {
    return { endpoints: [endpoint], tls: this.#tls, connections: 1 };
  }
}

function valueFor(key: string): Buffer {
  return Buffer.alloc(VALUE_BYTES, key);
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => nodeClock.after(ms, resolve));
}
