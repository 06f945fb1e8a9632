import { useSignal } from "@preact/signals";
import { useCallback, useEffect } from "preact/hooks";
import { bytesOfText } from "../api/bytes.ts";
import { Code } from "../api/call-error.ts";
import { Failure } from "../parts/failure.tsx";
import { KeyLink } from "../parts/key-link.tsx";
import { countText, idText, integerText, secondsText } from "../parts/number-text.ts";
import { ReadAt } from "../parts/read-at.tsx";
import { Table } from "../parts/table.tsx";
import { TextField } from "../parts/text-field.tsx";
import { useResponse } from "../parts/use-response.ts";
import { useShell } from "../shell.ts";
import { type Lease, listLeases, parseLeaseId, readLease } from "./leases.ts";

/** Each lease on a page costs a request. */
const PAGE_LEASES = 50;
const KEYS_IN_LIST_MAX = 3;
const KEYS_OF_ONE_MAX = 1_000;

/** The leases with their keys, a page at a time, or the one that the URL names. */
export function LeasesScreen() {
  const { gateway, place } = useShell();
  const chosen = place.value.key;
  const offset = useSignal(0);
  const first = chosen === undefined ? offset.value : 0;
  const ask = useCallback(
    async (signal: AbortSignal) => {
      const ids =
        chosen === undefined ? await listLeases(gateway, { signal }) : [parseLeaseId(chosen)];
      const page = ids.slice(first, first + PAGE_LEASES);
      const leases = await Promise.all(page.map((id) => readLease(gateway, id, { signal })));
      return { count: ids.length, leases };
    },
    [gateway, chosen, first],
  );
  const [result, askAgain] = useResponse(ask);
  const { value, error } = result.value;
  const keysMax = chosen === undefined ? KEYS_IN_LIST_MAX : KEYS_OF_ONE_MAX;
  return (
    <div class="report">
      <LeaseBar chosen={chosen} onRefresh={askAgain} />
      {error?.code === Code.permissionDenied ? (
        <p class="note">
          Listing the leases needs permission to read all their keys. You can look one up by its id,
          or follow the link at one of its keys.
        </p>
      ) : (
        error && <Failure error={error} />
      )}
      <ReadAt {...result.value} />
      {value === undefined ? null : (
        <Table
          title={chosen === undefined ? countText(value.count, "lease") : "One lease"}
          rows={value.leases}
          columns={[
            {
              title: "Lease",
              isText: true,
              cell: ({ id }) => <KeyLink screen="leases" name={idText(id)} />,
            },
            {
              title: "Remaining",
              cell: ({ remainingSeconds: s }) => (s < 0 ? "gone" : secondsText(s)),
            },
            { title: "Granted", cell: ({ grantedSeconds: s }) => (s === 0 ? "–" : secondsText(s)) },
            { title: "Keys", isText: true, cell: ({ keys }) => <Keys keys={keys} max={keysMax} /> },
          ]}
        />
      )}
      {first === 0 && (value?.count ?? 0) <= PAGE_LEASES ? null : (
        <p class="actions">
          <button
            type="button"
            disabled={first === 0}
            onClick={() => (offset.value -= PAGE_LEASES)}
          >
            Previous {PAGE_LEASES}
          </button>
          <button
            type="button"
            disabled={value !== undefined && first + PAGE_LEASES >= value.count}
            onClick={() => (offset.value += PAGE_LEASES)}
          >
            Next {PAGE_LEASES}
          </button>
        </p>
      )}
    </div>
  );
}

function LeaseBar(props: { readonly chosen: string | undefined; readonly onRefresh: () => void }) {
  const shell = useShell();
  const { chosen = "" } = props;
  const typed = useSignal(chosen);
  useEffect(() => {
    typed.value = chosen;
  }, [typed, chosen]);
  return (
    <form
      class="fields"
      onSubmit={(event) => {
        event.preventDefault();
        const id = typed.peek().trim();
        if (id === chosen) props.onRefresh();
        else shell.go({ screen: "leases", key: id === "" ? undefined : bytesOfText(id) });
      }}
    >
      <TextField label="Lease id, in hex" value={typed} class="mono" placeholder="all" />
      <button type="submit">{typed.value.trim() === chosen ? "Refresh" : "Show"}</button>
    </form>
  );
}

function Keys({ keys, max }: Pick<Lease, "keys"> & { readonly max: number }) {
  if (keys === undefined) return <span class="quiet">not all are yours to read</span>;
  if (keys.length === 0) return <span class="quiet">none</span>;
  return (
    <ul class="key-list">
      {keys.slice(0, max).map((key) => (
        <li key={key}>
          <KeyLink name={key} />
        </li>
      ))}
      {keys.length > max ? <li class="quiet">and {integerText(keys.length - max)} more</li> : null}
    </ul>
  );
}
