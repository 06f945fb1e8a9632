import { useSignal } from "@preact/signals";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import { Failure } from "../parts/failure.tsx";
import type { CodeEditor, CodeEditorOptions } from "./code-editor.ts";

/** An editor; its code is loaded on first use. `text` is the initial content. */
export function Editor(props: CodeEditorOptions & { readonly isReadOnly: boolean }) {
  const place = useRef<HTMLDivElement>(null);
  const state = useSignal<"loading" | "ready" | CallError>("loading");
  const editor = useSignal<CodeEditor | undefined>(undefined);
  const first = useRef(props);
  useEffect(() => {
    let isGone = false;
    import("./code-editor.ts").then(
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
