import { TimeHeap } from "@kvorum/base";
import type { V2Event } from "./event.ts";
import { v2Limits } from "./limits.ts";

/** A key or a directory. */
export interface V2Node {
  /** "/a/b"; that of the root is empty. */
  readonly path: string;
  /** Undefined: a directory. */
  readonly value: string | undefined;
  /** By name; undefined for a key. */
  readonly children: Map<string, V2Node> | undefined;
  readonly createdIndex: number;
  readonly modifiedIndex: number;
  /** Since the epoch; undefined: it stays. */
  readonly expirationMs: number | undefined;
}

/** What an event does to the tree: first something goes, then nodes come or are replaced. */
export interface Effects {
  readonly removed: V2Node | undefined;
  /** Parents before their children. A directory that was there keeps its content. */
  readonly put: readonly V2Node[];
}

export type Found =
  | { readonly kind: "node"; readonly node: V2Node }
  /** `path` is that of the first name which is missing, or of the key that is no directory. */
  | { readonly kind: "missing" | "notDirectory"; readonly path: string };

/** All keys and directories in memory, as of the last event. */
export class Tree {
  readonly #root: V2Node = {
    path: "",
    value: undefined,
    children: new Map(),
    createdIndex: 0,
    modifiedIndex: 0,
    expirationMs: undefined,
  };
  readonly #expiring = new Map<string, V2Node>();
  /** Keeps replaced and removed nodes too, until they reach the top or fill half the heap. */
  readonly #byExpiry = new TimeHeap<V2Node>();
  /** Approximately what the nodes take of the heap. */
  heapBytes = 0;

  find(path: string): Found {
    let node = this.#root;
    for (const name of path.split("/").slice(1)) {
      if (node.children === undefined) return { kind: "notDirectory", path: node.path };
      const child = node.children.get(name);
      if (child === undefined) return { kind: "missing", path: `${node.path}/${name}` };
      node = child;
    }
    return { kind: "node", node };
  }

  /** The earliest of those whose time has come. */
  firstExpiredAt(ms: number): V2Node | undefined {
    const heap = this.#byExpiry;
    while (heap.first !== undefined && !this.#isExpiring(heap.first)) heap.pop();
    return heap.firstMs <= ms ? heap.first : undefined;
  }

  /** The earliest `count` of those whose time has come, in that order. */
  expiredAt(ms: number, count: number): V2Node[] {
    const nodes: V2Node[] = [];
    while (nodes.length < count && this.firstExpiredAt(ms)) nodes.push(this.#byExpiry.pop()!);
    // They stay until their removal is applied.
    for (const node of nodes) this.#byExpiry.push(node.expirationMs!, node);
    return nodes;
  }

  /** @returns the removed paths, children before their parents */
  apply({ removed, put }: Effects): string[] {
    const gone: string[] = [];
    if (removed !== undefined) {
      const at = removed.path.lastIndexOf("/");
      const parent = this.find(removed.path.slice(0, at));
      if (parent.kind === "node") parent.node.children?.delete(removed.path.slice(at + 1));
      this.#forget(removed, gone);
    }
    for (const node of put) this.put(node);
    return gone;
  }

  /** Its parent must be there. */
  put(node: V2Node): void {
    const at = node.path.lastIndexOf("/");
    const parent = this.find(node.path.slice(0, at));
    if (parent.kind !== "node" || parent.node.children === undefined) return;
    const name = node.path.slice(at + 1);
    this.heapBytes += heapBytesOf(node) - heapBytesOf(parent.node.children.get(name));
    parent.node.children.set(name, node);
    if (node.expirationMs === undefined) this.#expiring.delete(node.path);
    else {
      this.#expiring.set(node.path, node);
      this.#byExpiry.push(node.expirationMs, node);
    }
    if (this.#byExpiry.size > 2 * this.#expiring.size) {
      this.#byExpiry.sweep((_, each) => this.#isExpiring(each));
    }
  }

  #isExpiring(node: V2Node): boolean {
    return this.#expiring.get(node.path) === node;
  }

  #forget(node: V2Node, gone: string[]): void {
    if (node.children !== undefined) {
      for (const child of node.children.values()) this.#forget(child, gone);
    }
    if (node.expirationMs !== undefined) this.#expiring.delete(node.path);
    this.heapBytes -= heapBytesOf(node);
    gone.push(node.path);
  }
}

/** A character may take two bytes. */
export function heapBytesOf(node: V2Node | undefined): number {
  if (node === undefined) return 0;
  return v2Limits.nodeBytes + 2 * (node.path.length + (node.value?.length ?? 0));
}

/** The changes that an event makes to the tree. The event must have been computed from it. */
export function effectsOf(tree: Tree, { action, node, prevNode }: V2Event): Effects {
  const { key: path = "", value, dir, expiration } = node;
  const found = tree.find(path);
  const before = found.kind === "node" ? found.node : undefined;
  if (action === "delete" || action === "compareAndDelete" || action === "expire") {
    return { removed: before, put: [] };
  }
  const isKept = action === "update" || action === "compareAndSwap";
  const after: V2Node = {
    path,
    value: dir ? undefined : (value ?? ""),
    children: dir ? ((isKept ? before?.children : undefined) ?? new Map()) : undefined,
    createdIndex: node.createdIndex!,
    // An update of a directory changes nothing but its time to live. Source: etcd.
    modifiedIndex: dir && isKept ? (prevNode?.modifiedIndex ?? 0) : node.modifiedIndex!,
    expirationMs: expiration === undefined ? undefined : Date.parse(expiration),
  };
  const hasParent = found.kind === "node" || found.path === path;
  const parents = hasParent ? [] : missingParents(tree, after);
  return { removed: undefined, put: [...parents, after] };
}

function missingParents(tree: Tree, { path, modifiedIndex: index }: V2Node): V2Node[] {
  const names = path.split("/").slice(1, -1);
  const paths = names.map((_, at) => `/${names.slice(0, at + 1).join("/")}`);
  return paths
    .filter((parent) => tree.find(parent).kind !== "node")
    .map((parent) => ({
      path: parent,
      value: undefined,
      children: new Map(),
      createdIndex: index,
      modifiedIndex: index,
      expirationMs: undefined,
    }));
}
