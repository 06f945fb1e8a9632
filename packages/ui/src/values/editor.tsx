import { useSignal } from "@preact/signals";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { type CallError, callErrorOf } from "../api/call-error.js";
import { Failure } from "../parts/failure.js";
import type { CodeEditor, CodeEditorOptions } from "./code-editor.js";

/** An editor; its code is loaded on first use. `text` is the initial content. */
export function Editor(props: CodeEditorOptions & { readonly isReadOnly: boolean }) {
  const place = useRef<HTMLDivElement>(null);
  const state = useSignal<"loading" | "ready" | CallError>("loading");
  const editor = useSignal<CodeEditor | undefined>(undefined);
  const first = useRef(props);
  useEffect(() => {
    let isGone = false;
    import("./code-editor.js").then(
      ({ mountCodeEditor }) => {
        if (isGone || place.current === null) return;
        editor.value = mountCodeEditor(place.current, first.current);
        state.value = "ready";
      },
      (error: unknown) => {
        state.value = callErrorOf(error);
      },
    );
    return () => {
      isGone = true;
      editor.peek()?.remove();
    };
  }, [state, editor]);
  const mounted = editor.value;
  useLayoutEffect(() => mounted?.setReadOnly(props.isReadOnly), [mounted, props.isReadOnly]);
  const { value } = state;
  return (
    <div class="editor">
      {value === "loading" ? <pre class="text">{props.text}</pre> : null}
      {typeof value === "string" ? null : <Failure error={value} />}
      <div ref={place} />
    </div>
  );
}
