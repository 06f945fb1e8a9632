import { kvorumpb } from "@kvorum/api";
import { type Clock, createPrng, latin1ToBytes, type Timer, turn } from "@kvorum/base";
import { BYTES_PER_REQUEST, parentOfPrefix } from "@kvorum/base/keyspace";
import type { Watchers } from "../../../api/rpc/call/call-hook.ts";
import type { Client } from "../clients.ts";
import type { ObservedMethod } from "../observed-method.ts";
import { PrefixFinder, prefixOf } from "./key-prefix.ts";
import { trafficLimits } from "./limits.ts";
import { type Counts, Row, TopTable } from "./top-table.ts";

/** A call as the counters see it. Its counts are those not yet added to a bucket. */
export interface CountedCall extends Counts {
  readonly method: ObservedMethod;
  readonly client: Client;
  /** A read of the web console or of `top`. */
  readonly isConsole: boolean;
  /** The user or certificate name; empty if there is none. */
  identity(): string;
  /** The prefix that gets the counts, and how many calls this one stands for there; 0: mixed. */
  prefix: Row | undefined;
  prefixScale: number;
}

export type TrafficReport = Omit<kvorumpb.TrafficResponse, "header" | "slowed">;

/**
 * Counts the last minute's requests by client, method and key prefix. A unary call is counted when
 * it ends. A stream collects its counts, and they are added when the bucket closes, since a watch
 * may send a million messages a second.
 */
export class Traffic {
  readonly #clock: Clock;
  readonly #finder = new PrefixFinder();
  readonly #prng = createPrng(2);
  /** Oldest first; the last is `#current`. */
  #buckets: Bucket[];
  #current: Bucket;
  /** Streams with counts that are in no bucket yet. */
  readonly #active = new Set<CountedCall>();
  readonly #watching = new Map<CountedCall, Watchers>();
  readonly #timer: Timer;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#current = new Bucket(1, clock.nowMs(), trafficLimits.rowsMax);
    this.#buckets = [this.#current];
    this.#timer = clock.every(trafficLimits.bucketMs, () => this.#rotate());
  }

  stop(): void {
    this.#timer.clear();
  }

  /**
   * Samples a busy connection's small, successful calls. The gaps are random, so that a client that
   * repeats a sequence of calls doesn't get the same one sampled each time.
   * @returns how many calls this one stands for; 0 if it is skipped
   */
  sample(call: CountedCall): number {
    const { client } = call;
    if (call.errors > 0 || call.receivedBytes + call.sentBytes > BYTES_PER_REQUEST) {
      return 1;
    }
    if (client.bucketId !== this.#current.id) {
      client.bucketId = this.#current.id;
      client.calls = 0;
      client.skipsLeft = 0;
    }
    if (++client.calls <= trafficLimits.exactCallsMax) return 1;
    if (client.skipsLeft-- > 0) return 0;
    this.#current.isSampled = true;
    client.skipsLeft = this.#prng.below(trafficLimits.sampleGapMax);
    return client.skipsLeft + 1;
  }

  /** Sets the call's prefix from its request. */
  findPrefix(call: CountedCall, message: Buffer): void {
    if (call.isConsole) return;
    call.prefix = this.#finder.find(this.#current.prefixes, message, call.method.keyTags);
    call.prefixScale = this.#finder.scale;
  }

  /**
   * The same for a request on a watch stream. Its counts go to a prefix only while all its
   * watches are under that prefix: the transport doesn't know which watch an event is for.
   */
  findWatchedPrefix(call: CountedCall, message: Buffer): void {
    if (call.isConsole || call.prefixScale === 0) return;
    const row = this.#finder.find(this.#current.prefixes, message, call.method.keyTags);
    if (row === undefined) return;
    const isMixed = call.prefix !== undefined && call.prefix.name !== row.name;
    call.prefix = isMixed ? undefined : row;
    call.prefixScale = isMixed ? 0 : 1;
  }

  /** Call before a stream's counts grow. */
  touch(call: CountedCall): void {
    if (call.requests + call.sentBytes + call.errors === 0) this.#active.add(call);
  }

  watches(call: CountedCall, watchers: Watchers): void {
    this.#watching.set(call, watchers);
  }

  /** Forgets a stream that has ended. */
  closed(call: CountedCall): void {
    this.#active.delete(call);
    this.#watching.delete(call);
  }

  /** Moves the call's counts into the current bucket. @param times what `sample` returned */
  count(call: CountedCall, times = 1): void {
    const bucket = this.#current;
    if (call.isConsole) bucket.console.add(call, times);
    else {
      bucket.methods.rowOf(call.method.name).add(call, times);
      clientRow(bucket.clients, call).add(call, times);
      if (call.prefix !== undefined) {
        const { prefixes } = bucket;
        if (call.prefix.tableId !== prefixes.id) call.prefix = prefixes.rowOf(call.prefix.name);
        call.prefix.add(call, times * call.prefixScale);
      }
    }
    call.requests = 0;
    call.receivedBytes = 0;
    call.sentBytes = 0;
    call.errors = 0;
  }

  /** @param limit the most rows of each list, besides its row of others; 0 means the default */
  async report(limit: number): Promise<TrafficReport> {
    const { reportedRowsDefault, reportedRowsMax, mergedRowsMax } = trafficLimits;
    this.#countActive();
    const nowMs = this.#clock.nowMs();
    const buckets = this.#inWindow(nowMs);
    const sum = new Bucket(SUM_ID, buckets[0]!.startMs, mergedRowsMax);
    for (const bucket of buckets) sum.merge(bucket);
    await this.#countWatchers(sum);
    const total = new Row("");
    for (const row of sum.methods.rows()) total.merge(row);
    const rowsMax = limit > 0 ? Math.min(limit, reportedRowsMax) : reportedRowsDefault;
    const list = (table: TopTable, label: (name: string) => Partial<kvorumpb.TrafficRow>) =>
      listOf(table, { rowsMax, total, label });
    return {
      windowMs: Math.round(nowMs - sum.startMs),
      approximate: [...buckets, sum].some(({ isApproximate }) => isApproximate),
      total: wireRow(total, {}),
      console: wireRow(sum.console, {}),
      clients: list(sum.clients, labelOfClient),
      methods: list(sum.methods, (method) => ({ method })),
      prefixes: list(sum.prefixes, (prefix) => ({ prefix: latin1ToBytes(prefix) })),
    };
  }

  #rotate(): void {
    this.#countActive();
    const nowMs = this.#clock.nowMs();
    this.#current = new Bucket(this.#current.id + 1, nowMs, trafficLimits.rowsMax);
    this.#buckets.push(this.#current);
    this.#buckets = this.#inWindow(nowMs);
  }

  #inWindow(nowMs: number): Bucket[] {
    const isRecent = ({ startMs }: Bucket) => nowMs - startMs <= trafficLimits.windowMs;
    return this.#buckets.filter((bucket) => bucket === this.#current || isRecent(bucket));
  }

  #countActive(): void {
    for (const call of this.#active) this.count(call);
    this.#active.clear();
  }

  async #countWatchers(sum: Bucket): Promise<void> {
    let counted = 0;
    for (const [call, watchers] of this.#watching) {
      const client = clientName(call.client, call.identity());
      for (const key of watchers.watchedKeys()) {
        if (call.isConsole) sum.console.watchers++;
        else {
          sum.methods.rowOf(call.method.name).watchers++;
          sum.clients.rowOf(client).watchers++;
          sum.prefixes.rowOf(prefixOf(key)).watchers++;
        }
        if (++counted % trafficLimits.watchersPerTurn === 0) await turn(this.#clock);
      }
    }
  }
}

/** The id of a report's tables, whose rows are never cached. */
const SUM_ID = -1;

/** The counts of one span of time. */
class Bucket {
  readonly id: number;
  readonly startMs: number;
  readonly clients: TopTable;
  readonly methods: TopTable;
  readonly prefixes: TopTable;
  readonly console = new Row("");
  isSampled = false;

  constructor(id: number, startMs: number, rowsMax: number) {
    this.id = id;
    this.startMs = startMs;
    this.clients = new TopTable({ id, rowsMax });
    this.methods = new TopTable({ id, rowsMax });
    this.prefixes = new TopTable({ id, rowsMax, parentOf: parentOfPrefix });
  }

  get isApproximate(): boolean {
    return this.isSampled || this.clients.hasOverflowed || this.prefixes.hasOverflowed;
  }

  merge(other: Bucket): void {
    this.console.merge(other.console);
    for (const table of ["clients", "methods", "prefixes"] as const) {
      for (const row of other[table].rows()) this[table].rowOf(row.name).merge(row);
    }
  }
}

function clientRow(table: TopTable, call: CountedCall): Row {
  const { client } = call;
  const user = call.identity();
  if (client.row?.tableId !== table.id || client.rowUser !== user) {
    client.row = table.rowOf(clientName(client, user));
    client.rowUser = user;
  }
  return client.row;
}

/** An address has no space, so the first one ends it. */
function clientName({ host }: Client, user: string): string {
  return `${host} ${user.slice(0, trafficLimits.userCharactersMax)}`;
}

function labelOfClient(name: string): Partial<kvorumpb.TrafficRow> {
  const space = name.indexOf(" ");
  // The cut may have split a surrogate pair, which protobuf can't encode.
  return { address: name.slice(0, space), user: Buffer.from(name.slice(space + 1)).toString() };
}

/** The heaviest rows, most requests first, and then the rest of `total` as one row. */
function listOf(
  table: TopTable,
  options: {
    readonly rowsMax: number;
    readonly total: Row;
    readonly label: (name: string) => Partial<kvorumpb.TrafficRow>;
  },
): kvorumpb.TrafficRow[] {
  table.shrink(options.rowsMax);
  const rows = [...table.rows()]
    .filter((row) => !isEmpty(row))
    .sort((a, b) => b.requests - a.requests || b.weight - a.weight);
  const others = new Row("");
  others.merge(options.total);
  for (const row of rows) others.merge(row, -1);
  const list = rows.map((row) => wireRow(row, options.label(row.name)));
  return isEmpty(others) ? list : [...list, wireRow(others, { others: true })];
}

function isEmpty({ requests, sentBytes, errors, watchers }: Row): boolean {
  return Math.max(requests, sentBytes, errors, watchers) <= 0;
}

/** Sampled rows may add up to more than the total, which would make the others negative. */
function wireRow(row: Row, label: Partial<kvorumpb.TrafficRow>): kvorumpb.TrafficRow {
  return kvorumpb.TrafficRow.fromPartial({
    ...label,
    requests: Math.max(0, row.requests),
    receivedBytes: Math.max(0, row.receivedBytes),
    sentBytes: Math.max(0, row.sentBytes),
    errors: Math.max(0, row.errors),
    watchers: row.watchers,
  });
}
