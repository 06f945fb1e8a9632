import {
  type Slowed,
  sumCounts,
  sumSlowed,
  sumTrafficRows,
  type TrafficCounts,
  type TrafficRow,
} from "@kvorum/base/keyspace";
import { type Bytes, bytesFromBase64 } from "../api/bytes.ts";
import { CallError, Code, callErrorOf } from "../api/call-error.ts";
import type { Gateway } from "../api/gateway.ts";

/** The load of a client, method or prefix, summed over the members. */
export interface Load {
  readonly address: string;
  readonly user: string;
  readonly method: string;
  readonly prefix: Bytes;
  /** The sum of everything that has no row of its own. */
  readonly isOthers: boolean;
  readonly requestsPerSecond: number;
  readonly receivedBytesPerSecond: number;
  readonly sentBytesPerSecond: number;
  /** In the last minute. */
  readonly errors: number;
  readonly watchers: number;
}

export interface ClusterTraffic {
  readonly total: Load;
  /** The polling of consoles and of `kvorumctl top`, which is in no other row. */
  readonly console: Load;
  /** Each list has the heaviest rows, most requests first, and the others last. */
  readonly clients: readonly Load[];
  readonly methods: readonly Load[];
  readonly prefixes: readonly Load[];
  /** The clients that the rates of --limits-file have slowed, most refusals first. */
  readonly slowed: readonly Slowed[];
  readonly members: readonly MemberTraffic[];
  readonly isApproximate: boolean;
}

export interface MemberTraffic {
  readonly id: string;
  readonly name: string;
  /** "unsupported": it has no Diagnostics service. */
  readonly load: Load | CallError | "unsupported";
}

/** Rows of each list. A member reports more, so that the sums of the first rows are complete. */
export const ROWS_MAX = 20;
const MEMBER_ROWS_MAX = 200;
const WINDOW_SECONDS = 60;
/** A frozen member must not hold up the others' numbers. */
const MEMBER_TIMEOUT_MS = 5_000;

/** Asks every member who has loaded it in the last minute, and adds up their responses. */
export class TrafficReader {
  readonly #gateway: Pick<Gateway, "call">;
  /** Members without the service, which are not asked again. */
  readonly #unsupported = new Set<string>();

  constructor(gateway: Pick<Gateway, "call">) {
    this.#gateway = gateway;
  }

  /** @throws CallError if the members can't be listed, or the user is not root */
  async read(signal: AbortSignal): Promise<ClusterTraffic> {
    const options = { signal, isPolling: true };
    const list = await this.#gateway.call<MemberList>("cluster/member/list", {}, options);
    const outcomes = await Promise.all(
      (list.members ?? []).map(async ({ ID = "0", name = "" }) => {
        return { id: ID, name, outcome: await this.#ask(ID, signal) };
      }),
    );
    const responses = outcomes.flatMap(({ outcome }) => (isResponse(outcome) ? [outcome] : []));
    const rows = (name: "total" | "console" | "clients" | "methods" | "prefixes") =>
      responses.flatMap((response) =>
        [response[name] ?? []].flat().map((row) => rowOf(row, response)),
      );
    const slowed = responses.flatMap((response) => response.slowed ?? []);
    return {
      total: loadOf(sumCounts(rows("total"))),
      console: loadOf(sumCounts(rows("console"))),
      clients: merge(rows("clients"), "address"),
      methods: merge(rows("methods"), "method"),
      prefixes: merge(rows("prefixes"), "prefix"),
      slowed: sumSlowed(slowed.map(slowedOf)).slice(0, ROWS_MAX),
      members: outcomes
        .map(({ outcome, ...member }) => ({
          ...member,
          load: isResponse(outcome) ? loadOf(rowOf(outcome.total ?? {}, outcome)) : outcome,
        }))
        .sort((a, b) => a.name.localeCompare(b.name)),
      isApproximate: responses.some(({ approximate }) => approximate === true),
    };
  }

  async #ask(member: string, signal: AbortSignal): Promise<Outcome> {
    if (this.#unsupported.has(member)) return "unsupported";
    const options = { member, signal, isPolling: true, timeoutMs: MEMBER_TIMEOUT_MS };
    try {
      const request = { limit: String(MEMBER_ROWS_MAX) };
      return await this.#gateway.call<TrafficResponse>("diagnostics/traffic", request, options);
    } catch (cause) {
      const error = callErrorOf(cause);
      if (error.code === Code.permissionDenied || error.code === Code.unauthenticated) throw error;
      if (error.code !== Code.unimplemented) return error;
      this.#unsupported.add(member);
      return "unsupported";
    }
  }
}

interface MemberList {
  readonly members?: readonly { readonly ID?: string; readonly name?: string }[];
}

type WireName = "address" | "user" | "method" | "prefix";
type WireCount = "requests" | "received_bytes" | "sent_bytes" | "errors" | "watchers";
type WireRow = Partial<Record<WireName | WireCount, string>> & { readonly others?: boolean };

interface TrafficResponse {
  readonly window_ms?: string;
  readonly total?: WireRow;
  readonly console?: WireRow;
  readonly clients?: readonly WireRow[];
  readonly methods?: readonly WireRow[];
  readonly prefixes?: readonly WireRow[];
  readonly approximate?: boolean;
  readonly slowed?: readonly WireSlowed[];
}

type WireSlowed = Partial<Record<keyof Slowed, string>>;

function slowedOf({ client = "", delayed = "0", refused = "0" }: WireSlowed): Slowed {
  return { client, delayed: Number(delayed), refused: Number(refused) };
}

type Outcome = TrafficResponse | CallError | "unsupported";

function isResponse(outcome: Outcome): outcome is TrafficResponse {
  return outcome !== "unsupported" && !(outcome instanceof CallError);
}

type Names = Pick<Load, WireName>;

/** Members' windows differ after a restart, so their counts are scaled to the full window. */
function rowOf(row: WireRow, { window_ms }: TrafficResponse): TrafficRow & Names {
  const scale = WINDOW_SECONDS / Math.max(1, Number(window_ms ?? 0) / 1_000);
  return {
    address: row.address ?? "",
    user: row.user ?? "",
    method: row.method ?? "",
    prefix: bytesFromBase64(row.prefix),
    others: row.others === true,
    requests: Number(row.requests ?? 0) * scale,
    receivedBytes: Number(row.received_bytes ?? 0) * scale,
    sentBytes: Number(row.sent_bytes ?? 0) * scale,
    errors: Number(row.errors ?? 0),
    watchers: Number(row.watchers ?? 0),
  };
}

function loadOf(counts: TrafficCounts, names: Partial<Names> = {}): Load {
  const { address = "", user = "", method = "", prefix = "" } = names;
  return {
    address,
    user,
    method,
    prefix,
    isOthers: false,
    requestsPerSecond: counts.requests / WINDOW_SECONDS,
    receivedBytesPerSecond: counts.receivedBytes / WINDOW_SECONDS,
    sentBytesPerSecond: counts.sentBytes / WINDOW_SECONDS,
    errors: counts.errors,
    watchers: counts.watchers,
  };
}

function merge(all: readonly (TrafficRow & Names)[], by: "address" | "method" | "prefix"): Load[] {
  const arePrefixes = by === "prefix";
  const nameOf = (row: Names) => (arePrefixes ? row.prefix : `${row[by]} ${row.user}`);
  const byName = new Map(all.map((row) => [nameOf(row), row]));
  const { rows, others } = sumTrafficRows(all, { limit: ROWS_MAX, nameOf, arePrefixes });
  const loads = rows.map(([name, counts]) =>
    loadOf(counts, arePrefixes ? { prefix: name } : byName.get(name)),
  );
  return others === undefined ? loads : [...loads, { ...loadOf(others), isOthers: true }];
}
