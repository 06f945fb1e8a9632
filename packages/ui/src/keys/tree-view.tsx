import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import type { Bytes } from "../api/bytes.ts";
import type { PrefixUsage } from "../api/diagnostics.ts";
import { Failure } from "../parts/failure.tsx";
import { lineAfterKey } from "../parts/list-keyboard.ts";
import { bytesText, integerText } from "../parts/number-text.ts";
import { useShell } from "../shell.ts";
import type { TreeSizes } from "../usage/tree-sizes.ts";
import { type KeyTree, PAGE_ENTRIES, type Row } from "./key-tree.ts";
import { UNSAVED, UnsavedMark } from "./unsaved.tsx";

export interface TreeViewProps {
  readonly tree: KeyTree;
  /** What is shown is about to be replaced. */
  readonly isBusy: boolean;
  /** Undefined where they would not fit the tree. */
  readonly sizes: TreeSizes | undefined;
  readonly chosen: Bytes | undefined;
  readonly onChoose: (key: Bytes) => void;
  /** The user has moved to this folder, or to a key in it. */
  readonly onFolder: (prefix: Bytes) => void;
}

/** The key tree, with the usual arrow-key navigation. */
export function TreeView(props: TreeViewProps) {
  const { tree, isBusy, sizes, chosen, onChoose } = props;
  const rows = tree.rows.value;
  const list = useRef<HTMLDivElement>(null);
  const { listPlace } = useShell().keys;
  /** The row that Tab focuses. If it is removed, the row that takes its place becomes active. */
  const active = useSignal<ActiveLine>({ id: chosen ? `k${chosen}` : listPlace.rowId, at: 0 });
  const hasFocus = useRef(false);
  const activeAt = placeOf(active.value, rows);
  useEffect(() => {
    const line = list.current?.children[activeAt];
    const { activeElement, body } = document;
    // A line that is taken away leaves the focus on the body. Anywhere else the user has put it.
    if (activeElement !== body && !list.current?.contains(activeElement)) hasFocus.current = false;
    if (hasFocus.current && line instanceof HTMLElement) line.focus();
  }, [activeAt, rows]);
  const moveTo = (row: Row, at: number) => {
    active.value = { id: row.id, at };
    listPlace.rowId = row.id;
    props.onFolder(row.kind === "folder" ? row.prefix : row.folder);
  };
  const act = (row: Row) => {
    moveTo(row, rows.indexOf(row));
    if (row.kind === "key") onChoose(row.key);
    else if (row.kind === "folder") toggle(tree, row);
    else void tree.more(row.branch);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    // What is drawn may be older than the last key that was pressed.
    const now = tree.rows.peek();
    const at = placeOf(active.peek(), now);
    const row = now[at];
    if (row === undefined) return;
    const step = rowAfterKey(now, at, event.key);
    if (step === undefined) return;
    event.preventDefault();
    if (step === "act") act(row);
    else if (step === "toggle" && row.kind === "folder") toggle(tree, row);
    else if (typeof step === "number") moveTo(now[step]!, step);
  };
  return (
    <div
      class="tree"
      role="tree"
      aria-label="Keys"
      aria-busy={isBusy}
      ref={list}
      onKeyDown={onKeyDown}
      onFocusIn={() => {
        hasFocus.current = true;
      }}
      onFocusOut={(event) => {
        // With no `relatedTarget`, the row was removed or the window lost the focus.
        if (event.relatedTarget !== null) hasFocus.current = false;
      }}
    >
      {rows.map((row, i) => (
        <TreeRow
          key={row.id}
          row={row}
          usage={usageOf(row, sizes)}
          isActive={i === activeAt}
          isChosen={row.kind === "key" && row.key === chosen}
          onAct={act}
        />
      ))}
    </div>
  );
}

interface ActiveLine {
  readonly id: string;
  readonly at: number;
}

function placeOf({ id, at }: ActiveLine, rows: readonly Row[]): number {
  const found = rows.findIndex((row) => row.id === id);
  return found < 0 ? Math.min(at, rows.length - 1) : found;
}

function toggle(tree: KeyTree, row: Row & { readonly kind: "folder" }): void {
  if (row.isOpen) tree.close(row.prefix);
  else void tree.open(row.prefix);
}

interface TreeRowProps {
  readonly row: Row;
  readonly usage: PrefixUsage | undefined;
  readonly isActive: boolean;
  readonly isChosen: boolean;
  readonly onAct: (row: Row) => void;
}

export function usageOf(row: Row, sizes: TreeSizes | undefined): PrefixUsage | undefined {
  if (row.kind !== "folder" && row.kind !== "key") return undefined;
  return sizes?.of({ folder: row.folder, name: row.kind === "key" ? row.key : row.prefix });
}

function TreeRow({ row, usage, isActive, isChosen, onAct }: TreeRowProps) {
  const size =
    usage &&
    `${bytesText(usage.liveBytes)} with names and metadata, and ${bytesText(usage.historyBytes)} of history`;
  const { unsaved } = useShell().keys.drafts;
  const isUnsaved = unsaved.value.some(({ key }) =>
    row.kind === "folder" ? key?.startsWith(row.prefix) : row.kind === "key" && row.key === key,
  );
  return (
    <div
      role="treeitem"
      class={`row ${row.kind}`}
      style={{ "--depth": row.depth - 1 }}
      tabIndex={isActive ? 0 : -1}
      aria-description={isUnsaved ? UNSAVED : size}
      aria-level={row.depth}
      aria-posinset={row.position}
      aria-setsize={-1}
      aria-selected={isChosen}
      aria-expanded={row.kind === "folder" ? row.isOpen : undefined}
      onClick={() => onAct(row)}
      onKeyDown={undefined}
    >
      <RowContent row={row} />
      {isUnsaved ? <UnsavedMark /> : null}
      {usage === undefined ? null : (
        <span class="size" title={size} aria-hidden="true">
          {bytesText(usage.liveBytes)}
        </span>
      )}
    </div>
  );
}

function RowContent({ row }: { readonly row: Row }) {
  switch (row.kind) {
    case "folder":
      return (
        <>
          <span class="twist" aria-hidden="true" />
          <span class="name" title={row.label}>
            {row.label}
          </span>
          <span class="count">
            {integerText(row.count ?? 0)} {row.count === 1 ? "key" : "keys"}
          </span>
        </>
      );
    case "key":
      return (
        <span class="name" title={row.label}>
          {row.label === "" ? "(no name)" : row.label}
        </span>
      );
    case "more":
      return <span class="name">Show {PAGE_ENTRIES} more</span>;
    case "loading":
      return <span class="name">Reading …</span>;
    case "failed":
      return <Failure error={row.error} />;
  }
}

/**
 * Handles a key press in the tree, following the ARIA practices.
 * @returns the line to go to; "toggle" to open or close the folder; "act" as a click would
 */
function rowAfterKey(
  rows: readonly Row[],
  at: number,
  key: string,
): number | "toggle" | "act" | undefined {
  const row = rows[at]!;
  const isOpen = row.kind === "folder" && row.isOpen;
  switch (key) {
    case "ArrowRight":
      if (row.kind !== "folder") return undefined;
      return isOpen ? Math.min(at + 1, rows.length - 1) : "toggle";
    case "ArrowLeft":
      return isOpen ? "toggle" : parentOf(rows, at);
    case "Enter":
    case " ":
      return "act";
    default:
      return lineAfterKey(key, { at, count: rows.length });
  }
}

function parentOf(rows: readonly Row[], at: number): number | undefined {
  const depth = rows[at]!.depth;
  const parent = rows.slice(0, at).findLastIndex((row) => row.depth < depth);
  return parent < 0 ? undefined : parent;
}
