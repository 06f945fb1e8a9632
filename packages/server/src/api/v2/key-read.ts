import { type NodeView, type V2Event, viewOf } from "./event.ts";
import { type Basis, refusalOf } from "./key-change.ts";
import type { V2Node } from "./tree.ts";

export interface KeyRead {
  readonly path: string;
  readonly recursive: boolean;
  readonly sorted: boolean;
}

/** What a GET finds: a key, or a directory with its nodes. @throws V2Error */
export function readKey({ tree, index, nowMs }: Basis, read: KeyRead): V2Event {
  const found = tree.find(read.path);
  if (found.kind !== "node") throw refusalOf(found, index);
  return { action: "get", node: view(found.node, { ...read, nowMs, levels: 1 }) };
}

interface ViewOptions extends KeyRead {
  readonly nowMs: number;
  /** Directories whose nodes are shown even if the read is not recursive. */
  readonly levels: number;
}

function view(node: V2Node, options: ViewOptions): NodeView {
  const isDirectory = node.children !== undefined;
  const showsNodes = options.levels > 0 || options.recursive;
  const nodes = isDirectory && showsNodes ? nodesOf(node, { ...options, levels: 0 }) : undefined;
  const { path, value, expirationMs, modifiedIndex, createdIndex } = node;
  const facts = { path, value, isDirectory, expirationMs, nodes, modifiedIndex, createdIndex };
  return viewOf(facts, options.nowMs);
}

/** Those that begin with "_" are not listed. */
function nodesOf({ children }: V2Node, options: ViewOptions): NodeView[] | undefined {
  if (children === undefined) return undefined;
  const shown = [...children].filter(([name]) => !name.startsWith("_"));
  if (options.sorted) shown.sort(([left], [right]) => (left < right ? -1 : 1));
  return shown.map(([, child]) => view(child, options));
}
