import { isRemainder, type Slowed } from "@kvorum/base/keyspace";
import type { ComponentChildren } from "preact";
import { useCallback, useMemo } from "preact/hooks";
import { CallError, Code } from "../api/call-error.ts";
import { nameText } from "../api/key-text.ts";
import { memberText } from "../cluster/alarms.tsx";
import { Failure } from "../parts/failure.tsx";
import { KeyLink } from "../parts/key-link.tsx";
import { bytesText, countText, integerText, rateText } from "../parts/number-text.ts";
import { OldMark } from "../parts/read-at.tsx";
import { type Column, Share, Table } from "../parts/table.tsx";
import { usePolledResponse } from "../parts/use-response.ts";
import { useShell } from "../shell.ts";
import { type ClusterTraffic, type Load, TrafficReader } from "./cluster-traffic.ts";

const EVERY_MS = 2_000;

/** Who has loaded the cluster in the last minute: the view of `kvorumctl top`. */
export function TrafficScreen() {
  const { gateway, diagnostics } = useShell();
  const reader = useMemo(() => new TrafficReader(gateway), [gateway]);
  const ask = useCallback(
    async (signal: AbortSignal) => ((await diagnostics.isAvailable()) ? reader.read(signal) : null),
    [diagnostics, reader],
  );
  const [result] = usePolledResponse(ask, { everyMs: EVERY_MS });
  const { value: traffic, error } = result.value;
  return (
    <div class="report">
      <h1>Traffic of the last minute</h1>
      {error?.code === Code.permissionDenied ? (
        <p class="note">Only a user with the role root may see the traffic.</p>
      ) : (
        error && <Failure error={error} />
      )}
      <OldMark {...result.value} />
      {traffic === null ? (
        <p class="note">No member of this cluster counts traffic by client; etcd doesn't.</p>
      ) : traffic === undefined ? (
        error === undefined && <p class="empty">Reading …</p>
      ) : (
        <Report traffic={traffic} />
      )}
    </div>
  );
}

const SLOWED: readonly Column<Slowed>[] = [
  { title: "Client", isText: true, cell: ({ client }) => nameText(client) },
  { title: "Delayed", cell: ({ delayed }) => integerText(delayed) },
  { title: "Refused", cell: ({ refused }) => integerText(refused) },
];

function Report({ traffic }: { readonly traffic: ClusterTraffic }) {
  const { total, members, slowed } = traffic;
  const columns = (title: string, nameOf: (load: Load) => ComponentChildren): Column<Load>[] => [
    {
      title,
      isText: true,
      cell: (load) => (load.isOthers ? <Quiet text="all others" /> : nameOf(load)),
    },
    {
      title: "Share",
      cell: (load) => <Share part={load.requestsPerSecond} whole={total.requestsPerSecond} />,
    },
    { title: "Requests", cell: (load) => rateText(load.requestsPerSecond) },
    { title: "Received", cell: (load) => `${bytesText(load.receivedBytesPerSecond)}/s` },
    { title: "Sent", cell: (load) => `${bytesText(load.sentBytesPerSecond)}/s` },
    { title: "Errors", cell: (load) => integerText(load.errors) },
    { title: "Watchers", cell: (load) => integerText(load.watchers) },
  ];
  const prefixes = traffic.prefixes.map(({ prefix }) => prefix);
  const counted = members.flatMap(({ id, name, load }) =>
    load === "unsupported" || load instanceof CallError
      ? []
      : [{ ...load, address: memberText(id, name) }],
  );
  return (
    <>
      <p>
        Requests: <strong>{rateText(total.requestsPerSecond)}</strong>, with{" "}
        {countText(total.errors, "error")} and {countText(total.watchers, "watcher")}.{" "}
        <span class="quiet">
          Not counted: {rateText(traffic.console.requestsPerSecond)} of the web console and top.
          {traffic.isApproximate ? " Some rows are estimates." : ""}
        </span>
      </p>
      {members.map(({ id, name, load }) =>
        load === "unsupported" || load instanceof CallError ? (
          <p key={id} class="warning">
            The clients of <strong>{memberText(id, name)}</strong> are missing:{" "}
            {load === "unsupported" ? "it runs etcd, or an older Kvorum." : load.message}
          </p>
        ) : null,
      )}
      {slowed.length > 0 && <Table title="Slowed by a limit" rows={slowed} columns={SLOWED} />}
      <Table title="By client" rows={traffic.clients} columns={columns("Client", clientOf)} />
      <Table
        title="By prefix"
        rows={traffic.prefixes}
        columns={columns("Prefix", (load) => prefixOf(load, prefixes))}
      />
      <Table
        title="By method"
        rows={traffic.methods}
        columns={columns("Method", (l) => l.method)}
      />
      <Table title="By member" rows={counted} columns={columns("Member", (l) => l.address)} />
    </>
  );
}

function clientOf({ address, user }: Load) {
  return (
    <span class="key-name">
      {user === "" ? null : <strong>{nameText(user)} </strong>}
      {nameText(address)}
    </span>
  );
}

function prefixOf({ prefix }: Load, listed: readonly string[]) {
  if (prefix === "\0") return <Quiet text="ranges from the first key on" />;
  if (prefix === "") return <Quiet text="no prefix" />;
  return (
    <>
      <KeyLink screen="live" name={prefix} />
      {isRemainder(prefix, listed) ? <Quiet text=" (the rest)" /> : null}
    </>
  );
}

function Quiet({ text }: { readonly text: string }) {
  return <span class="quiet">{text}</span>;
}
