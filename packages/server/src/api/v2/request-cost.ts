import { etcdserverpb } from "@kvorum/api";
import { utf8 } from "@kvorum/base";
import type { Basis } from "./key-change.ts";
import type { KeyRequest } from "./key-request.ts";
import { KEYS, NODES, rangeOf } from "./records.ts";

export interface RequestCost {
  readonly bytes: number;
  readonly content: etcdserverpb.TxnRequest;
  expires(): boolean;
}

/** Describes a request to the clients' rates, as the operations on the v3 store that resemble it. */
export function costOf(request: KeyRequest, replica: { readonly basis: Basis }): RequestCost {
  const { method, path, value, refresh: ignoreValue } = request;
  // A change responds with the former value, and a refresh stores it again.
  const change = { key: utf8(KEYS + path), prevKv: !request.noValueOnSuccess, ignoreValue };
  const $case = method === "DELETE" ? "requestDeleteRange" : "requestPut";
  const success = ["GET", "HEAD"].includes(method)
    ? [KEYS + path, NODES + path].flatMap((key) => [
        rangeOf({ key: utf8(key) }),
        rangeOf({ key: utf8(`${key}/`), rangeEnd: utf8(`${key}0`) }),
      ])
    : [etcdserverpb.RequestOp.fromPartial({ request: { $case, value: change } })];
  return {
    bytes: Buffer.byteLength(path) + Buffer.byteLength(value),
    content: { compare: [], success, failure: [] },
    expires() {
      const found = replica.basis.tree.find(path);
      return found.kind === "node" && found.node.value !== undefined && !!found.node.expirationMs;
    },
  };
}
