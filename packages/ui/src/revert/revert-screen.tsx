import { useSignal } from "@preact/signals";
import { useCallback, useEffect, useRef } from "preact/hooks";
import type { Bytes } from "../api/bytes.ts";
import { keyText } from "../api/key-text.ts";
import { ConfirmButton } from "../parts/confirm-button.tsx";
import { Failure } from "../parts/failure.tsx";
import { KeyLink } from "../parts/key-link.tsx";
import { countText, integerText, secondsText } from "../parts/number-text.ts";
import { TextField } from "../parts/text-field.tsx";
import { zonedTimeText, zoneName } from "../parts/time.tsx";
import { useResponse } from "../parts/use-response.ts";
import { useShell } from "../shell.ts";
import { Difference } from "../values/difference.tsx";
import type { ListedKey, PlannedStep, WritingStep } from "./revert-state.ts";

/** Writes a folder's old state as new revisions: the view of `kvorumctl revert --prefix`. */
export function RevertScreen() {
  const { revert, place } = useShell();
  const wanted = place.value.key;
  useEffect(() => {
    if (wanted !== undefined && keyText(wanted) !== revert.prefix.peek()) revert.prepare(wanted, 0);
  }, [revert, wanted]);
  const step = revert.step.value;
  const status = useRef<HTMLDivElement>(null);
  useEffect(() => {
    // The button that had the focus is gone once the writing begins.
    if ("progress" in step) status.current?.focus();
  }, [step]);
  const isBusy = step.kind === "planning" || step.kind === "writing";
  const field = { required: true, readOnly: revert.isWriting, onText: revert.discard };
  return (
    <div class="report revert">
      <h1>Revert a folder</h1>
      <form
        class="fields"
        onSubmit={(event) => {
          event.preventDefault();
          void revert.plan();
        }}
      >
        <TextField
          {...field}
          label="Keys that begin with"
          value={revert.prefix}
          class="mono"
          isWide
        />
        <TextField
          {...field}
          label={`To revision or time (${zoneName})`}
          value={revert.target}
          placeholder="3,159 or 10m or 2027-01-03 14:05"
          isWide
        />
        <button type="submit" class={step.kind === "idle" ? "main" : ""} aria-disabled={isBusy}>
          {step.kind === "planning" ? "Planning …" : "Show the plan"}
        </button>
        {isBusy ? (
          <button type="button" onClick={() => revert.stop()}>
            Stop
          </button>
        ) : null}
      </form>
      <RevertFailure />
      <div role="status" ref={status} tabIndex={-1}>
        {"plan" in step ? (
          <PlanSummary {...step} />
        ) : "progress" in step ? (
          <Progress {...step} />
        ) : (
          <p class="quiet">
            The old state is written as new revisions. Nothing changes until you confirm the plan.
          </p>
        )}
      </div>
      {"plan" in step ? <Plan {...step} /> : "progress" in step ? <Problems {...step} /> : null}
    </div>
  );
}

function RevertFailure() {
  const { error, firstRevision } = useShell().revert;
  if (error.value === undefined) return null;
  return (
    <Failure error={error.value}>
      {firstRevision.value === undefined ? null : (
        <p>
          The first revision that works is <strong>{integerText(firstRevision.value)}</strong>. A
          compaction or a restore has removed those before it.
        </p>
      )}
    </Failure>
  );
}

const writesOf = ({ plan }: PlannedStep) => plan.create + plan.update + plan.delete;

function PlanSummary(step: PlannedStep) {
  const { plan, toRevision, timeMs, clockStepMs } = step;
  const revision = (
    <>
      <strong>revision {integerText(toRevision)}</strong>
      {timeMs === undefined ? null : ` (${zonedTimeText(timeMs)})`}
    </>
  );
  const asOf = `As of revision ${integerText(step.plannedAt)}`;
  if (writesOf(step) === 0)
    return (
      <p>
        {asOf}, there is nothing to write to get back to {revision}.
      </p>
    );
  return (
    <p>
      {asOf}, going back to {revision} changes {countText(writesOf(step), "key")}
      {plan.transactions === 1
        ? ", in one transaction."
        : `, in at least ${integerText(plan.transactions)} transactions: clients can see a partly reverted folder.`}{" "}
      That undoes everybody's changes since that revision. Only a key that changes after this plan
      is left as it is.
      {clockStepMs === 0 ? null : (
        <strong>
          {" "}
          The member's clock has been stepped by {secondsText(Math.abs(clockStepMs) / 1_000)} since
          that time, so check the revision.
        </strong>
      )}
    </p>
  );
}

function Plan(step: PlannedStep) {
  const { revert } = useShell();
  const { plan, keys } = step;
  const count = countText(writesOf(step), "key");
  return (
    <>
      {writesOf(step) === 0 ? null : (
        <p class="actions">
          <ConfirmButton
            label={`Revert ${count}`}
            question={`Really revert ${count}`}
            onConfirm={() => revert.apply()}
          />
        </p>
      )}
      <Keys what="to delete" count={plan.delete} keys={keys.delete} isWarning />
      <Keys what="to skip, as the lease is gone" count={plan.skip} keys={keys.skip} isWarning />
      <Keys what="to bring back" count={plan.create} keys={keys.create} />
      <Keys what="to change back" count={plan.update} keys={keys.update} />
    </>
  );
}

function Progress({ kind, toRevision, progress }: WritingStep) {
  const { clock } = useShell();
  // `progress` is a plain object that the revert updates.
  const written = useSignal(progress.written);
  useEffect(() => {
    if (kind !== "writing") return;
    const timer = clock.every(250, () => {
      written.value = progress.written;
    });
    return () => timer.clear();
  }, [clock, kind, progress, written]);
  if (kind === "writing") return <p>Reverting … {countText(written.value, "key")} written.</p>;
  return (
    <p class={kind === "done" ? "" : "warning"}>
      <strong>{kind === "done" ? "Done." : "Interrupted."}</strong> Reverted{" "}
      {countText(progress.written, "key")} to revision {integerText(toRevision)}.{" "}
      {progress.unchanged === 0
        ? ""
        : `${integerText(progress.unchanged)} had the old state already. `}
      {kind === "done" ? "" : "Show the plan again to see and revert the rest."}
    </p>
  );
}

function Problems({ progress, keys }: WritingStep) {
  const reasons = [
    ["conflict", "not reverted: changed meanwhile"],
    ["lease-gone", "not reverted: the lease is gone"],
    ["too-large", "not reverted: larger than a request may be"],
  ] as const;
  return (
    <>
      {reasons.map(([problem, what]) => (
        <Keys key={problem} what={what} count={progress[problem]} keys={keys[problem]} isWarning />
      ))}
    </>
  );
}

function Keys(props: {
  readonly what: string;
  readonly count: number;
  readonly keys: readonly ListedKey[] | undefined;
  readonly isWarning?: boolean;
}) {
  const { what, count, keys = [] } = props;
  if (count === 0) return null;
  return (
    <details
      class={props.isWarning ? "affected warning" : "affected note"}
      open={props.isWarning || count <= 10}
    >
      <summary>
        {countText(count, "key")} {what}
      </summary>
      <ul class="key-list">
        {keys.map(({ key, values }) => (
          <li key={key}>
            <KeyLink name={key} />
            {values === undefined ? null : <Values name={key} {...values} />}
          </li>
        ))}
        {count > keys.length ? <li>and {integerText(count - keys.length)} more</li> : null}
      </ul>
    </details>
  );
}

/** A key's two values in one line, which opens to their whole difference. */
function Values({
  name,
  now,
  reverted,
}: { readonly name: Bytes } & NonNullable<ListedKey["values"]>) {
  const isOpen = useSignal(false);
  const step = useShell().revert.step.value;
  const line = (text: string | undefined) =>
    text ? <code>{text}</code> : <em>{text === undefined ? "no key" : "empty"}</em>;
  return (
    <details class="values" onToggle={(event) => (isOpen.value = event.currentTarget.open)}>
      <summary>
        now {line(now)} → then {line(reverted)}
      </summary>
      {isOpen.value && "plan" in step ? <WholeValues name={name} step={step} /> : null}
    </details>
  );
}

function WholeValues({ name, step }: { readonly name: Bytes; readonly step: PlannedStep }) {
  const { store } = useShell();
  const ask = useCallback(
    (signal: AbortSignal) =>
      Promise.all([step.plannedAt, step.toRevision].map((at) => store.get(name, at, { signal }))),
    [store, name, step],
  );
  const { value, error } = useResponse(ask)[0].value;
  if (error !== undefined) return <Failure error={error} />;
  if (value === undefined) return <p class="quiet">Reading …</p>;
  return <Difference before={value[0]?.value ?? ""} after={value[1]?.value ?? ""} />;
}
