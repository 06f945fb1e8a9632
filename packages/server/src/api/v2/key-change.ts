import { type Action, type V2Event, viewOf } from "./event.ts";
import type { KeyRequest } from "./key-request.ts";
import type { Found, Tree, V2Node } from "./tree.ts";
import { V2Error } from "./v2-error.ts";

/** What a change is decided on. */
export interface Basis {
  readonly tree: Tree;
  /** The index of the last change. */
  readonly index: number;
  /** Since the epoch. */
  readonly nowMs: number;
}

type Change = Omit<KeyRequest, "method"> & { readonly method: string };

/** Any earlier expiration means none: some clients send zeros. Source: etcd minExpireTime. */
const EXPIRATION_MIN_MS = Date.parse("2000-01-01T00:00:00Z");

/**
 * The event that a PUT, POST or DELETE leads to. It changes nothing. Rules and order of the
 * refusals are those of etcd's v2 store.
 * @throws V2Error
 */
export function decideChange(basis: Basis, request: Change): V2Event {
  const { method, prevExist } = request;
  const compares = request.prevIndex > 0n || request.prevValue !== "";
  if (method === "DELETE") {
    return compares ? compareAndDelete(basis, request) : remove(basis, request);
  }
  if (method === "POST") return create(basis, { ...request, path: targetOf(basis, request) });
  if (prevExist === false) return create(basis, request);
  if (compares) return compareAndSwap(basis, request);
  return prevExist ? update(basis, request) : set(basis, request);
}

/** The path that a change writes. A POST adds a key to a directory, and names it by its index. */
export function targetOf({ index }: Basis, { method, path }: Change): string {
  return method === "POST" ? `${path}/${String(index + 1).padStart(20, "0")}` : path;
}

/** The event that takes away a node whose time has come. */
export function decideExpiry(basis: Basis, node: V2Node): V2Event {
  return removal(basis, node, "expire");
}

function create(basis: Basis, request: Change): V2Event {
  refuseRoot(basis, request);
  const found = findPlace(basis, request.path);
  if (found.kind === "node") throw new V2Error(105, request.path, basis.index);
  return { action: "create", node: newNode(basis, request, request.value) };
}

function set(basis: Basis, request: Change): V2Event {
  const { tree, index, nowMs } = basis;
  const found = tree.find(request.path);
  if (found.kind === "notDirectory" || (request.refresh && found.kind !== "node")) {
    throw refusalOf(found, index);
  }
  refuseRoot(basis, request);
  if (found.kind !== "node") {
    return { action: "set", node: newNode(basis, request, request.value) };
  }
  if (found.node.children !== undefined) throw new V2Error(102, request.path, index);
  const value = request.refresh ? (found.node.value ?? "") : request.value;
  return {
    action: "set",
    node: newNode(basis, request, value),
    prevNode: viewOf(factsOf(found.node), nowMs),
    ...(request.refresh ? { refresh: true } : {}),
  };
}

function update(basis: Basis, request: Change): V2Event {
  refuseRoot(basis, request);
  const node = existing(basis, request.path);
  const isDirectory = node.children !== undefined;
  if (isDirectory && request.value !== "") throw new V2Error(102, request.path, basis.index);
  return written(basis, { node, request, action: "update" });
}

function compareAndSwap(basis: Basis, request: Change): V2Event {
  refuseRoot(basis, request);
  const node = existing(basis, request.path);
  if (node.children !== undefined) throw new V2Error(102, request.path, basis.index);
  compare(basis, node, request);
  return written(basis, { node, request, action: "compareAndSwap" });
}

/** The node stays, with another value or time to live. */
function written(
  { index, nowMs }: Basis,
  change: { readonly node: V2Node; readonly request: Change; readonly action: Action },
): V2Event {
  const { node, request, action } = change;
  const isDirectory = node.children !== undefined;
  const value = request.refresh ? (node.value ?? "") : request.value;
  const facts = {
    path: node.path,
    value: isDirectory ? undefined : value,
    isDirectory,
    expirationMs: request.expirationMs,
    modifiedIndex: index + 1,
    createdIndex: node.createdIndex,
  };
  return {
    action,
    node: viewOf(facts, nowMs),
    prevNode: viewOf(factsOf(node), nowMs),
    ...(request.refresh ? { refresh: true } : {}),
  };
}

function remove(basis: Basis, request: Change): V2Event {
  refuseRoot(basis, request);
  const node = existing(basis, request.path);
  if (node.children !== undefined && !request.recursive) {
    if (!request.dir) throw new V2Error(102, request.path, basis.index);
    if (node.children.size > 0) throw new V2Error(108, request.path, basis.index);
  }
  return removal(basis, node, "delete");
}

function compareAndDelete(basis: Basis, request: Change): V2Event {
  const node = existing(basis, request.path);
  if (node.children !== undefined) throw new V2Error(102, request.path, basis.index);
  compare(basis, node, request);
  return removal(basis, node, "compareAndDelete");
}

function removal({ index, nowMs }: Basis, node: V2Node, action: Action): V2Event {
  const { path, createdIndex } = node;
  const isDirectory = node.children !== undefined;
  return {
    action,
    node: viewOf({ path, isDirectory, createdIndex, modifiedIndex: index + 1 }, nowMs),
    prevNode: viewOf(factsOf(node), nowMs),
  };
}

function compare({ index }: Basis, node: V2Node, { prevValue, prevIndex }: Change): void {
  const hasIndex = prevIndex === 0n || BigInt(node.modifiedIndex) === prevIndex;
  const hasValue = prevValue === "" || node.value === prevValue;
  if (hasIndex && hasValue) return;
  const indexes = `[${prevIndex} != ${node.modifiedIndex}]`;
  const values = `[${prevValue} != ${node.value}]`;
  const reason = hasValue ? indexes : hasIndex ? values : `${values} ${indexes}`;
  throw new V2Error(101, reason, index);
}

function newNode({ index, nowMs }: Basis, request: Change, value: string) {
  const { path, dir, expirationMs } = request;
  const stays = expirationMs === undefined || expirationMs < EXPIRATION_MIN_MS;
  const facts = {
    path,
    value: dir ? undefined : value,
    isDirectory: dir,
    expirationMs: stays ? undefined : expirationMs,
    modifiedIndex: index + 1,
    createdIndex: index + 1,
  };
  return viewOf(facts, nowMs);
}

function factsOf(node: V2Node) {
  return { ...node, isDirectory: node.children !== undefined };
}

/** Looks up a path to create. Parents may be missing, but none of them may be a key. */
function findPlace({ tree, index }: Basis, path: string): Found {
  const found = tree.find(path);
  if (found.kind === "notDirectory") throw refusalOf(found, index);
  return found;
}

function existing({ tree, index }: Basis, path: string): V2Node {
  const found = tree.find(path);
  if (found.kind !== "node") throw refusalOf(found, index);
  return found.node;
}

/** The error for a path at which nothing is. */
export function refusalOf(found: Found, index: number): V2Error {
  const path = found.kind === "node" ? found.node.path : found.path;
  return new V2Error(found.kind === "notDirectory" ? 104 : 100, path, index);
}

function refuseRoot({ index }: Basis, { path }: Change): void {
  if (path === "") throw new V2Error(107, "/", index);
}
