import type { DiagnosticsResponse, HostResponse } from "../host-api.ts";
import { type Bytes, bytesFromBase64, bytesToBase64 } from "./bytes.ts";
import { CallError, Code, callErrorOf } from "./call-error.ts";
import { type CallOptions, type Gateway, LONG_TIMEOUT_MS } from "./gateway.ts";
import type { Header } from "./messages.ts";

/** The keys under a prefix, or one key. */
export interface PrefixUsage {
  readonly prefix: Bytes;
  /** `prefix` is only the beginning of a very long name. */
  readonly isTruncated: boolean;
  readonly keys: number;
  readonly liveBytes: number;
  /** The size of older versions and tombstones. */
  readonly historyBytes: number;
  readonly revisions: number;
}

/** One limit of --limits-file, with its use. */
export interface PrefixLimit {
  readonly prefix: Bytes;
  readonly unit: "bytes" | "keys";
  readonly max: number;
  readonly used: number;
}

export interface Usage {
  readonly revision: number;
  readonly total: PrefixUsage;
  /** Largest first. */
  readonly prefixes: readonly PrefixUsage[];
  /** The sum of the prefixes that are not listed. */
  readonly others: PrefixUsage;
  readonly largestKeys: readonly PrefixUsage[];
  readonly mostRewrittenKeys: readonly PrefixUsage[];
  /** The part of the total's past revisions that only a compaction at a later revision frees. */
  readonly retainedBytes: number;
  /** The store has been compacted at `revision`. */
  readonly isCompacted: boolean;
  /** The user may read only some of the keys. */
  readonly isPartial: boolean;
  readonly limits: readonly PrefixLimit[];
}

/** Since 1970, or this long ago by the member's clock. */
export type PastTime = { readonly timeMs: number } | { readonly agoMs: number };

/**
 * Calls Kvorum's Diagnostics service (`diagnostics.proto`). etcd doesn't have it, so behind
 * `kvorumctl ui` the calls go to a member that does.
 */
export class Diagnostics {
  readonly #gateway: Pick<Gateway, "call" | "host">;
  readonly #hostKind: () => Promise<HostResponse["kind"]>;
  /** Where calls go; it resolves to undefined if no member has the service. */
  #route: Promise<Pick<CallOptions, "member"> | undefined> | undefined;

  constructor(
    gateway: Pick<Gateway, "call" | "host">,
    hostKind: () => Promise<HostResponse["kind"]>,
  ) {
    this.#gateway = gateway;
    this.#hostKind = hostKind;
  }

  /** @throws CallError */
  async isAvailable(): Promise<boolean> {
    return (await this.#findRoute()) !== undefined;
  }

  /** The sizes one level below `prefix`. @param limit the most rows of each list */
  async usage(prefix: Bytes, limit: number, options: CallOptions = {}): Promise<Usage> {
    const request = { prefix: bytesToBase64(prefix), limit: String(limit) };
    const response = await this.call<UsageResponse>("usage", request, {
      ...options,
      timeoutMs: LONG_TIMEOUT_MS,
    });
    return {
      revision: Number(response.header?.revision ?? 0),
      total: prefixUsageOf(response.total),
      prefixes: (response.prefixes ?? []).map(prefixUsageOf),
      others: prefixUsageOf(response.others),
      largestKeys: (response.largest_keys ?? []).map(prefixUsageOf),
      mostRewrittenKeys: (response.most_rewritten_keys ?? []).map(prefixUsageOf),
      retainedBytes: Number(response.retained_bytes ?? 0),
      isCompacted: Number(response.compact_revision ?? 0) >= Number(response.header?.revision),
      isPartial: response.partial === true,
      limits: (response.limits ?? []).map(({ prefix, unit, max, used }) => ({
        prefix: bytesFromBase64(prefix),
        unit: unit === "keys" ? unit : "bytes",
        max: Number(max ?? 0),
        used: Number(used ?? 0),
      })),
    };
  }

  /** When each revision was applied, since 1970; undefined: unknown. */
  async times(
    revisions: readonly number[],
    options?: CallOptions,
  ): Promise<(number | undefined)[]> {
    const request = { revisions: revisions.map(String) };
    const response = await this.call<{ times_ms?: string[] }>("revisiontimes", request, options);
    return revisions.map((_, i) => Number(response.times_ms?.[i] ?? 0) || undefined);
  }

  /**
   * The revision that was current at a time, and by how much the member's clock has been stepped
   * since. @throws CallError if the member doesn't know
   */
  async revisionAt(time: PastTime, options?: CallOptions) {
    const request = "agoMs" in time ? { ago_ms: `${time.agoMs}` } : { time_ms: `${time.timeMs}` };
    type RevisionAtResponse = { readonly revision?: string; readonly clock_step_ms?: string };
    const response = await this.call<RevisionAtResponse>("revisionat", request, options);
    return {
      revision: Number(response.revision),
      clockStepMs: Number(response.clock_step_ms ?? 0),
    };
  }

  /** @throws CallError, with the code `unimplemented` if no member has the service */
  async call<T>(verb: string, request: object, options: CallOptions = {}): Promise<T> {
    const route = await this.#findRoute();
    if (route === undefined)
      throw new CallError(Code.unimplemented, "no member has Kvorum's Diagnostics service");
    try {
      return await this.#gateway.call<T>(`diagnostics/${verb}`, request, { ...options, ...route });
    } catch (error) {
      // The next call looks for another member.
      if (MEMBER_IS_GONE.includes(callErrorOf(error).code)) this.#route = undefined;
      throw error;
    }
  }

  #findRoute() {
    this.#route ??= this.#hostKind()
      .then(async (kind) => {
        if (kind === "member") return {};
        const { memberId } = await this.#gateway.host<DiagnosticsResponse>("diagnostics", {
          isPolling: true,
        });
        return memberId === null ? undefined : { member: memberId };
      })
      .catch((error: unknown) => {
        this.#route = undefined;
        throw error;
      });
    return this.#route;
  }
}

const MEMBER_IS_GONE: readonly number[] = [
  Code.unavailable,
  Code.deadlineExceeded,
  Code.notFound,
  Code.unimplemented,
];

type WirePrefixUsage = Partial<
  Record<"prefix" | "keys" | "live_bytes" | "history_bytes" | "revisions", string>
> & { readonly truncated?: boolean };

interface UsageResponse {
  readonly header?: Header;
  readonly total?: WirePrefixUsage;
  readonly prefixes?: readonly WirePrefixUsage[];
  readonly others?: WirePrefixUsage;
  readonly largest_keys?: readonly WirePrefixUsage[];
  readonly most_rewritten_keys?: readonly WirePrefixUsage[];
  readonly compact_revision?: string;
  readonly retained_bytes?: string;
  readonly partial?: boolean;
  readonly limits?: readonly Partial<Record<keyof PrefixLimit, string>>[];
}

function prefixUsageOf(wire: WirePrefixUsage | undefined): PrefixUsage {
  return {
    prefix: bytesFromBase64(wire?.prefix),
    isTruncated: wire?.truncated === true,
    keys: Number(wire?.keys ?? 0),
    liveBytes: Number(wire?.live_bytes ?? 0),
    historyBytes: Number(wire?.history_bytes ?? 0),
    revisions: Number(wire?.revisions ?? 0),
  };
}
