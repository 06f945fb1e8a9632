import { describe, expect, it } from "vitest";
import { type Basis, decideChange, decideExpiry } from "./key-change.ts";
import { readKey } from "./key-read.ts";
import type { KeyRequest } from "./key-request.ts";
import { effectsOf, Tree } from "./tree.ts";

const NOW_MS = Date.parse("2030-01-01T00:00:00Z");

/** Makes changes one after the other, each from the fields of a request. */
class Store {
  readonly #tree = new Tree();
  #index = 0;

  get basis(): Basis {
    return { tree: this.#tree, index: this.#index, nowMs: NOW_MS };
  }

  do(method: string, path: string, fields: Partial<KeyRequest> = {}) {
    const event = decideChange(this.basis, { ...PLAIN, ...fields, method, path });
    this.#apply(event);
    return event;
  }

  /** What is gone when a time has come. */
  expire(ms: number): string[] {
    const gone: string[] = [];
    for (;;) {
      const node = this.#tree.firstExpiredAt(ms);
      if (node === undefined) return gone;
      gone.push(node.path);
      this.#apply(decideExpiry(this.basis, node));
    }
  }

  #apply(event: ReturnType<typeof decideChange>): void {
    this.#tree.apply(effectsOf(this.#tree, event));
    this.#index++;
  }
}

const PLAIN: KeyRequest = {
  method: "PUT",
  path: "",
  value: "",
  dir: false,
  recursive: false,
  sorted: false,
  quorum: false,
  wait: false,
  stream: false,
  waitIndex: 0,
  prevValue: "",
  prevIndex: 0n,
  prevExist: undefined,
  refresh: false,
  noValueOnSuccess: false,
  expirationMs: undefined,
};

describe("a change", () => {
  it("of a key is a new node, and with prevExist the same one", () => {
    const store = new Store();
    store.do("PUT", "/a/b", { value: "1" });
    expect(store.do("PUT", "/a/b", { value: "2" })).toEqual({
      action: "set",
      node: { key: "/a/b", value: "2", modifiedIndex: 2, createdIndex: 2 },
      prevNode: { key: "/a/b", value: "1", modifiedIndex: 1, createdIndex: 1 },
    });
    const { node } = store.do("PUT", "/a/b", { value: "3", prevExist: true });
    expect(node).toEqual({ key: "/a/b", value: "3", modifiedIndex: 3, createdIndex: 2 });
    const parent = readKey(store.basis, { path: "/a", recursive: false, sorted: false });
    expect(parent.node).toMatchObject({ dir: true, modifiedIndex: 1, createdIndex: 1 });
  });

  it("is refused with etcd's code, cause and index", () => {
    const store = new Store();
    store.do("PUT", "/a/b", { value: "1" });
    const refusal = (...change: Parameters<Store["do"]>) => {
      try {
        return store.do(...change);
      } catch (error) {
        const { errorCode, cause, index } = JSON.parse(JSON.stringify(error));
        return [errorCode, cause, index];
      }
    };
    expect(refusal("PUT", "/a/b/c")).toEqual([104, "/a/b", 1]);
    expect(refusal("PUT", "/a", { value: "1" })).toEqual([102, "/a", 1]);
    expect(refusal("PUT", "/a/b", { prevExist: false })).toEqual([105, "/a/b", 1]);
    expect(refusal("PUT", "/x/y", { prevExist: true })).toEqual([100, "/x", 1]);
    expect(refusal("DELETE", "/a", { dir: true })).toEqual([108, "/a", 1]);
    expect(refusal("DELETE", "", { recursive: true })).toEqual([107, "/", 1]);
    const both = { prevValue: "2", prevIndex: 7n };
    expect(refusal("PUT", "/a/b", both)).toEqual([101, "[2 != 1] [7 != 1]", 1]);
  });

  it("of a directory's time to live keeps what is in it", () => {
    const store = new Store();
    store.do("PUT", "/a/b", { value: "1" });
    store.do("PUT", "/a", { prevExist: true, expirationMs: NOW_MS + 5_000 });
    store.do("PUT", "/c", { value: "1", expirationMs: NOW_MS + 1_000 });
    const read = readKey(store.basis, { path: "", recursive: true, sorted: true });
    expect(read.node.nodes).toMatchObject([
      { key: "/a", ttl: 5, expiration: "2030-01-01T00:00:05Z", nodes: [{ key: "/a/b" }] },
      { key: "/c", ttl: 1 },
    ]);
    expect(store.expire(NOW_MS + 999)).toEqual([]);
    expect(store.expire(NOW_MS + 5_000)).toEqual(["/c", "/a"]);
    expect(store.basis.tree.find("/a/b")).toEqual({ kind: "missing", path: "/a" });
  });
});
