import type { ComponentChildren } from "preact";
import { adviceFor } from "../api/advice.ts";
import type { CallError } from "../api/call-error.ts";

/** Shows an error: what happened, what to do, and the cluster's original message for searching. */
export function Failure(props: {
  readonly error: CallError;
  /** Buttons. */
  readonly children?: ComponentChildren;
}) {
  const { what, remedy } = adviceFor(props.error);
  return (
    <div class="failure" role="alert">
      <p>
        <strong>{what}</strong> {remedy}
      </p>
      <p class="quiet">{props.error.message}</p>
      {props.children}
    </div>
  );
}
