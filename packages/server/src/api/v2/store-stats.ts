import type { V2Event } from "./event.ts";
import type { KeyRequest } from "./key-request.ts";

type Kind =
  "gets" | "sets" | "delete" | "update" | "create" | "compareAndSwap" | "compareAndDelete";

const KINDS: readonly Kind[] = [
  ...(["gets", "sets", "delete", "update", "create"] as const),
  ...(["compareAndSwap", "compareAndDelete"] as const),
];

/** Counts this member's v2 requests since its start, for /v2/stats/store. */
export class StoreStats {
  readonly #done = new Map<Kind, number>();
  readonly #failed = new Map<Kind, number>();

  done({ action }: V2Event): void {
    const kind = action === "get" ? "gets" : action === "set" ? "sets" : action;
    if (kind !== "expire") count(this.#done, kind);
  }

  failed(request: KeyRequest): void {
    count(this.#failed, kindOf(request));
  }

  json({ expired, watchers }: { readonly expired: number; readonly watchers: number }): string {
    const counts = KINDS.flatMap((kind) => [
      [`${kind}Success`, this.#done.get(kind) ?? 0],
      [`${kind}Fail`, this.#failed.get(kind) ?? 0],
    ]);
    return JSON.stringify({ ...Object.fromEntries(counts), expireCount: expired, watchers });
  }
}

function count(counts: Map<Kind, number>, kind: Kind): void {
  counts.set(kind, (counts.get(kind) ?? 0) + 1);
}

function kindOf({ method, prevExist, prevIndex, prevValue }: KeyRequest): Kind {
  const compares = prevIndex > 0n || prevValue !== "";
  if (method === "GET" || method === "HEAD") return "gets";
  if (method === "DELETE") return compares ? "compareAndDelete" : "delete";
  if (method === "POST" || prevExist === false) return "create";
  if (compares) return "compareAndSwap";
  return prevExist ? "update" : "sets";
}
