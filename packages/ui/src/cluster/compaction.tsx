import { useSignal } from "@preact/signals";
import { bytesToBase64 } from "../api/bytes.ts";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import { LONG_TIMEOUT_MS } from "../api/gateway.ts";
import type { RangeResponse } from "../api/messages.ts";
import { ConfirmButton } from "../parts/confirm-button.tsx";
import { Failure } from "../parts/failure.tsx";
import { integerText, parseInteger } from "../parts/number-text.ts";
import { IntegerField } from "../parts/text-field.tsx";
import { useShell } from "../shell.ts";

/** Compacts old revisions, so that defragmentation can reclaim their space. */
export function Compaction() {
  const { gateway } = useShell();
  const revision = useSignal("");
  const outcome = useSignal<string | CallError>("");
  const typed = parseInteger(revision.value);
  const isValid = typed !== undefined;
  const compact = async () => {
    outcome.value = "Compacting …";
    try {
      const at = typed ? String(typed) : await newest();
      const request = { revision: at, physical: true };
      await gateway.call("kv/compaction", request, { timeoutMs: LONG_TIMEOUT_MS });
      outcome.value = `Versions before revision ${integerText(Number(at))} are compacted.`;
    } catch (error) {
      outcome.value = callErrorOf(error);
    }
  };
  const newest = async () => {
    const any = { key: bytesToBase64("\0") };
    const { header } = await gateway.call<RangeResponse>("kv/range", any);
    return header?.revision ?? "0";
  };
  return (
    <div class="fields">
      <IntegerField
        label="Compact versions before revision"
        value={revision}
        placeholder="newest"
      />
      <ConfirmButton
        label="Compact"
        question={`Really compact all before ${typed ? integerText(typed) : "the newest"}`}
        disabled={!isValid}
        onConfirm={() => compact()}
      />
      <div role="status" class="quiet">
        {!isValid
          ? "A revision is a whole number."
          : typeof outcome.value === "string"
            ? outcome.value
            : null}
      </div>
      {typeof outcome.value === "string" ? null : <Failure error={outcome.value} />}
    </div>
  );
}
