import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { type CallError, callErrorOf } from "../api/call-error.js";
import { Failure } from "../parts/failure.js";
import type { CodeEditorOptions } from "./code-editor.js";

/** An editor; its code is loaded on first use. `text` is the initial content. */
export function Editor(props: CodeEditorOptions) {
  const place = useRef<HTMLDivElement>(null);
  const state = useSignal<"loading" | "ready" | CallError>("loading");
  const first = useRef(props);
  useEffect(() => {
    let remove: (() => void) | undefined;
    let isGone = false;
    import("./code-editor.js").then(
      ({ mountCodeEditor }) => {
        if (isGone || place.current === null) return;
        remove = mountCodeEditor(place.current, first.current);
        state.value = "ready";
      },
      (error: unknown) => {
        state.value = callErrorOf(error);
      },
    );
    return () => {
      isGone = true;
      remove?.();
    };
  }, [state]);
  const { value } = state;
  return (
    <div class="editor">
      {value === "loading" ? <pre class="text">{props.text}</pre> : null}
      {typeof value === "string" ? null : <Failure error={value} />}
      <div ref={place} />
    </div>
  );
}
