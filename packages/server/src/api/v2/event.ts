export type Action =
  "get" | "create" | "set" | "update" | "delete" | "compareAndSwap" | "compareAndDelete" | "expire";

/** A node as responses show it. Its fields are in etcd's order; what is empty or 0 is left out. */
export interface NodeView {
  /** Absent: the root. */
  readonly key?: string;
  /** Absent: a directory, or a key that was deleted. */
  readonly value?: string;
  readonly dir?: true;
  /** RFC 3339. */
  readonly expiration?: string;
  /** Seconds that were left when the view was made, rounded up. */
  readonly ttl?: number;
  readonly nodes?: readonly NodeView[];
  readonly modifiedIndex?: number;
  readonly createdIndex?: number;
}

/** What a request did or found, as it is sent in the response, given to watches, and stored. */
export interface V2Event {
  readonly action: Action;
  readonly node: NodeView;
  readonly prevNode?: NodeView;
  /** Watches don't see it. */
  readonly refresh?: true;
}

/** A node, or what an event says of one. */
export interface NodeFacts {
  /** Empty: the root. */
  readonly path: string;
  readonly value?: string | undefined;
  readonly isDirectory?: boolean;
  readonly expirationMs?: number | undefined;
  readonly nodes?: readonly NodeView[] | undefined;
  readonly modifiedIndex: number;
  readonly createdIndex: number;
}

/** @param nowMs since the epoch */
export function viewOf(facts: NodeFacts, nowMs: number): NodeView {
  const { path, value, isDirectory, expirationMs, nodes, modifiedIndex, createdIndex } = facts;
  const ttl = expirationMs === undefined ? 0 : Math.ceil((expirationMs - nowMs) / 1_000);
  // No spreads: a listing makes thousands, and would take several times as long.
  const view: { -readonly [Name in keyof NodeView]: NodeView[Name] } = {};
  if (path !== "") view.key = path;
  if (value !== undefined) view.value = value;
  if (isDirectory) view.dir = true;
  if (expirationMs !== undefined) view.expiration = timeText(expirationMs);
  if (ttl !== 0) view.ttl = ttl;
  if (nodes !== undefined && nodes.length > 0) view.nodes = nodes;
  if (modifiedIndex !== 0) view.modifiedIndex = modifiedIndex;
  if (createdIndex !== 0) view.createdIndex = createdIndex;
  return view;
}

/** As Go writes a time: without zeros at the end of the fraction. */
function timeText(ms: number): string {
  return new Date(ms).toISOString().replace(/\.?0+Z$/, "Z");
}

/** About what the event takes on the heap. */
export function charactersOf({ node, prevNode }: V2Event): number {
  return (node.key?.length ?? 0) + (node.value?.length ?? 0) + (prevNode?.value?.length ?? 0);
}
