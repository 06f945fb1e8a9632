import { useSignal } from "@preact/signals";
import { useCallback, useEffect } from "preact/hooks";
import type { LeaseTimeToLiveResponse } from "../api/messages.ts";
import type { KeyValue } from "../api/store.ts";
import { KeyLink } from "../parts/key-link.tsx";
import { bytesText, idText, integerText, secondsText } from "../parts/number-text.ts";
import { usePolledResponse } from "../parts/use-response.ts";
import { useShell } from "../shell.ts";

/** A key's metadata. */
export function KeyFacts({ kv }: { readonly kv: KeyValue }) {
  return (
    <dl class="facts">
      <Fact name="Modified" text={`revision ${integerText(kv.modRevision)}`} />
      <Fact name="Created" text={`revision ${integerText(kv.createRevision)}`} />
      <Fact name="Version" text={integerText(kv.version)} />
      <Fact name="Value size" text={bytesText(kv.value.length)} />
      {kv.lease === "0" ? null : <LeaseFact id={kv.lease} />}
    </dl>
  );
}

function Fact({ name, text }: { name: string; text: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{text}</dd>
    </div>
  );
}

/** The remaining time, counted down here and asked for again now and then, as it may be renewed. */
function LeaseFact({ id }: { readonly id: string }) {
  const { gateway, clock } = useShell();
  const ask = useCallback(
    async (signal: AbortSignal) => {
      const request = { ID: id };
      const { TTL } = await gateway.call<LeaseTimeToLiveResponse>("lease/timetolive", request, {
        signal,
        isPolling: true,
      });
      const seconds = Number(TTL ?? 0);
      return { hasEnded: seconds < 0, endMs: clock.nowMs() + 1_000 * seconds };
    },
    [gateway, clock, id],
  );
  const [result] = usePolledResponse(ask, { everyMs: ASK_AGAIN_MS });
  const nowMs = useSignal(clock.nowMs());
  useEffect(() => {
    const tick = clock.every(1_000, () => {
      nowMs.value = clock.nowMs();
    });
    return () => tick.clear();
  }, [clock, nowMs]);
  const { value: lease, isOld } = result.value;
  const leftSeconds = ((lease?.endMs ?? 0) - nowMs.value) / 1_000;
  // Only the cluster knows whether a lease whose time has run out here was renewed.
  const left = leftSeconds > 0 && !isOld ? `ends in ${secondsText(leftSeconds)}` : null;
  return (
    <div>
      <dt>Lease</dt>
      <dd>
        <KeyLink screen="leases" name={idText(id)} /> {lease?.hasEnded ? "has ended" : left}
      </dd>
    </div>
  );
}

const ASK_AGAIN_MS = 3_000;
