import { type Bytes, bytesFromBase64, bytesToBase64 } from "./bytes.ts";
import type { CallOptions, Gateway } from "./gateway.ts";
import type { RangeRequest, RangeResponse, TxnResponse, WireKeyValue } from "./messages.ts";

/** A version of a key. */
export interface KeyValue {
  readonly key: Bytes;
  readonly value: Bytes;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** Digits of a 64-bit id; "0": none. */
  readonly lease: string;
}

export function keyValueOf(wire: WireKeyValue): KeyValue {
  return {
    key: bytesFromBase64(wire.key),
    value: bytesFromBase64(wire.value),
    createRevision: Number(wire.create_revision ?? 0),
    modRevision: Number(wire.mod_revision ?? 0),
    version: Number(wire.version ?? 0),
    lease: wire.lease ?? "0",
  };
}

export interface KeyRange {
  readonly start: Bytes;
  readonly end: Bytes;
}

/** At most `limit` keys of a range, without their values. */
export interface KeysRequest extends KeyRange {
  readonly limit: number;
}

export interface KeysResponse {
  readonly revision: number;
  readonly keys: readonly KeyValue[];
  readonly hasMore: boolean;
}

/** Reads keys and returns them in the web console's own types. Revision 0 is the newest. */
export class Store {
  readonly #gateway: Gateway;

  constructor(gateway: Gateway) {
    this.#gateway = gateway;
  }

  /** @returns undefined when there is no such key at that revision */
  async get(key: Bytes, revision = 0, options: CallOptions = {}): Promise<KeyValue | undefined> {
    const request: RangeRequest = { key: bytesToBase64(key), revision: String(revision) };
    const { kvs } = await this.#gateway.call<RangeResponse>("kv/range", request, options);
    return kvs?.[0] === undefined ? undefined : keyValueOf(kvs[0]);
  }

  /** Keys of one range, and in the same request how many keys another one has. */
  async keys(
    request: KeysRequest,
    { revision = 0, countOf, signal }: CallOptions & { revision?: number; countOf?: KeyRange } = {},
  ): Promise<KeysResponse & { readonly count: number }> {
    const at = String(revision);
    const range = {
      ...rangeOf(request),
      limit: String(request.limit),
      keys_only: true,
      revision: at,
    };
    const count = countOf && { ...rangeOf(countOf), count_only: true, revision: at };
    const { header, responses = [] } = await this.#gateway.call<TxnResponse>(
      "kv/txn",
      { success: [range, ...(count ? [count] : [])].map((r) => ({ request_range: r })) },
      signal === undefined ? {} : { signal },
    );
    const found = responses[0]?.response_range;
    return {
      revision: Number(header?.revision ?? 0),
      keys: (found?.kvs ?? []).map(keyValueOf),
      hasMore: found?.more === true,
      count: Number(responses[1]?.response_range?.count ?? 0),
    };
  }
}

function rangeOf({ start, end }: KeyRange): RangeRequest {
  return { key: bytesToBase64(start), range_end: bytesToBase64(end) };
}
