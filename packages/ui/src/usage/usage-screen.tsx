import { useCallback } from "preact/hooks";
import type { Bytes } from "../api/bytes.ts";
import type { PrefixLimit, PrefixUsage, Usage } from "../api/diagnostics.ts";
import { keyText } from "../api/key-text.ts";
import { Failure } from "../parts/failure.tsx";
import { KeyLink } from "../parts/key-link.tsx";
import { bytesText, countText, integerText } from "../parts/number-text.ts";
import { ReadAt } from "../parts/read-at.tsx";
import { type Column, Share, Table } from "../parts/table.tsx";
import { useResponse } from "../parts/use-response.ts";
import { fragmentOfPlace } from "../place.ts";
import { useShell } from "../shell.ts";

const PREFIXES_MAX = 50;
const KEYS_MAX = 10;

/** What fills the store, one level of prefixes at a time: the view of `kvorumctl du`. */
export function UsageScreen() {
  const { diagnostics, place } = useShell();
  const prefix = place.value.key ?? "";
  const ask = useCallback(
    async (signal: AbortSignal) =>
      (await diagnostics.isAvailable())
        ? diagnostics.usage(prefix, PREFIXES_MAX, { signal })
        : null,
    [diagnostics, prefix],
  );
  const [result, askAgain] = useResponse(ask);
  const { value: usage, error, isLoading } = result.value;
  return (
    <div class="report">
      <header>
        <Path prefix={prefix} />
        <button
          type="button"
          aria-disabled={isLoading}
          onClick={() => isLoading || void askAgain()}
        >
          {isLoading ? "Reading …" : "Refresh"}
        </button>
      </header>
      {error === undefined ? null : <Failure error={error} />}
      <ReadAt {...result.value} />
      {usage === null ? (
        <p class="note">
          No member of this cluster reports sizes; etcd doesn't. <code>kvorumctl du</code> adds up
          the live sizes by reading the keys.
        </p>
      ) : (
        usage && <Report usage={usage} />
      )}
    </div>
  );
}

/** The prefix, with a link to each level above it. */
function Path({ prefix }: { readonly prefix: Bytes }) {
  const segments = [...prefix.matchAll(/\/*[^/]+\/?|\/+/g)];
  return (
    <h1>
      <a href={fragmentOfPlace({ screen: "usage", key: undefined })}>Whole store</a>{" "}
      {segments.map(({ 0: segment, index }) => (
        <a
          key={index}
          class="key-name"
          href={fragmentOfPlace({ screen: "usage", key: prefix.slice(0, index + segment.length) })}
        >
          {keyText(segment)}
        </a>
      ))}
    </h1>
  );
}

const sizeOf = ({ liveBytes, historyBytes }: PrefixUsage) => liveBytes + historyBytes;

/** A truncated name is not a key, so it gets no link. */
function linkTo({ prefix, isTruncated }: PrefixUsage, screen: "usage" | "keys") {
  return isTruncated ? (
    <span class="key-name">{keyText(prefix)} …</span>
  ) : (
    <KeyLink name={prefix} screen={screen} />
  );
}

const KEY: Column<PrefixUsage> = { title: "Key", isText: true, cell: (row) => linkTo(row, "keys") };
const LIVE: Column<PrefixUsage> = { title: "Live", cell: (row) => bytesText(row.liveBytes) };
const OLD: Column<PrefixUsage> = { title: "History", cell: (row) => bytesText(row.historyBytes) };
const REVISIONS: Column<PrefixUsage> = {
  title: "Revisions",
  cell: (row) => integerText(row.revisions),
};

const amountText = (amount: number, { unit }: PrefixLimit) =>
  unit === "bytes" ? bytesText(amount) : countText(amount, "key");

const LIMITS: readonly Column<PrefixLimit>[] = [
  { title: "Prefix", isText: true, cell: (row) => <KeyLink name={row.prefix} screen="usage" /> },
  { title: "Full", cell: ({ used, max }) => (max === 0 ? "–" : <Share part={used} whole={max} />) },
  { title: "Live", cell: (row) => amountText(row.used, row) },
  { title: "Limit", cell: (row) => amountText(row.max, row) },
];

function Compaction({ usage }: { readonly usage: Usage }) {
  const { total, retainedBytes, isCompacted } = usage;
  return (
    <>
      {isCompacted ? (
        "The store is already compacted at this revision."
      ) : (
        <>
          A compaction would free <strong>{bytesText(total.historyBytes - retainedBytes)}</strong>{" "}
          of history.
        </>
      )}
      {retainedBytes === 0
        ? null
        : ` Only a compaction after the next write frees this revision's ${bytesText(retainedBytes)} of tombstones.`}
    </>
  );
}

function Report({ usage }: { readonly usage: Usage }) {
  const { total, others } = usage;
  const nameOf = (row: PrefixUsage) => {
    if (row === others) return <span class="quiet">all others</span>;
    const isFolder = row.prefix.endsWith("/") && row.prefix !== total.prefix;
    return linkTo(row, isFolder ? "usage" : "keys");
  };
  return (
    <>
      <p>
        <strong>{bytesText(total.liveBytes)}</strong> in {countText(total.keys, "key")} at revision{" "}
        {integerText(usage.revision)}. <Compaction usage={usage} />
      </p>
      {usage.isPartial ? <p class="note">Only the keys that you may read are counted.</p> : null}
      {usage.limits.length > 0 && <Table title="Limits" rows={usage.limits} columns={LIMITS} />}
      <Table
        title="By prefix"
        rows={others.revisions === 0 ? usage.prefixes : [...usage.prefixes, others]}
        columns={[
          { title: "Prefix", isText: true, cell: nameOf },
          { title: "Share", cell: (row) => <Share part={sizeOf(row)} whole={sizeOf(total)} /> },
          LIVE,
          OLD,
          { title: "Keys", cell: (row) => integerText(row.keys) },
          REVISIONS,
        ]}
      />
      <div class="side-by-side">
        <Table
          title="Largest keys"
          rows={usage.largestKeys.slice(0, KEYS_MAX)}
          columns={[KEY, LIVE, OLD]}
        />
        <Table
          title="Most rewritten keys"
          rows={usage.mostRewrittenKeys.slice(0, KEYS_MAX)}
          columns={[KEY, REVISIONS, OLD]}
        />
      </div>
    </>
  );
}
