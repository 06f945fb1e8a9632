import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { json } from "@codemirror/lang-json";
import { yaml } from "@codemirror/lang-yaml";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { Compartment, EditorState, type Extension } from "@codemirror/state";
import {
  drawSelection,
  EditorView,
  highlightSpecialChars,
  keymap,
  lineNumbers,
} from "@codemirror/view";
import { tags } from "@lezer/highlight";

export interface CodeEditorOptions {
  readonly text: string;
  readonly language: "json" | "yaml" | "text";
  /** Said to whoever does not see it. */
  readonly label: string;
  readonly takesFocus: boolean;
  readonly onChange: (text: string) => void;
}

export interface CodeEditor {
  /** A read-only editor keeps its focus, and its text can be selected and copied. */
  setReadOnly(isReadOnly: boolean): void;
  remove(): void;
}

const colours = HighlightStyle.define([
  { tag: tags.propertyName, color: "var(--name)" },
  { tag: tags.string, color: "var(--string)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--number)" },
  { tag: tags.comment, color: "var(--quiet)" },
]);

const theme = EditorView.theme({
  "&": { font: "13px/1.5 var(--mono)", maxHeight: "60vh" },
  "&.cm-focused": { outline: "2px solid var(--accent)", outlineOffset: "-1px" },
  ".cm-scroller": { fontFamily: "inherit", lineHeight: "inherit" },
  ".cm-content": { caretColor: "var(--text)", minHeight: "120px", padding: "10px 0" },
  ".cm-gutters": { background: "none", border: "0", color: "var(--quiet)" },
  ".cm-cursor": { borderLeftColor: "var(--text)" },
  "&.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground, .cm-selectionBackground":
    { background: "var(--accent-soft)" },
});

/**
 * Mounts an editor in its own shadow root. There its styles need no `<style>` element, which the
 * console's content security policy forbids.
 */
export function mountCodeEditor(parent: HTMLElement, options: CodeEditorOptions): CodeEditor {
  const root = parent.shadowRoot ?? parent.attachShadow({ mode: "open" });
  const { text, language, label, onChange } = options;
  const readOnly = new Compartment();
  const view = new EditorView({
    root,
    parent: root,
    state: EditorState.create({
      doc: text,
      extensions: [
        lineEndsOf(text),
        readOnly.of([]),
        lineNumbers(),
        drawSelection(),
        history(),
        bracketMatching(),
        // The tabulator key leaves the editor, as it does any other field.
        // Control+Enter is the form's, and adds no line.
        keymap.of([{ key: "Mod-Enter", run: () => true }, ...defaultKeymap, ...historyKeymap]),
        language === "json" ? json() : language === "yaml" ? yaml() : [],
        syntaxHighlighting(colours),
        theme,
        EditorView.lineWrapping,
        EditorView.contentAttributes.of({ "aria-label": label, spellcheck: "false" }),
        EditorView.updateListener.of((update) => {
          if (update.docChanged) onChange(update.state.sliceDoc());
        }),
      ],
    }),
  });
  if (options.takesFocus) view.focus();
  return {
    setReadOnly(isReadOnly) {
      view.dispatch({ effects: readOnly.reconfigure(EditorState.readOnly.of(isReadOnly)) });
    },
    remove: () => view.destroy(),
  };
}

/**
 * Keeps the text's line endings, which the editor would otherwise all save as "\n". A "\r" that is
 * not part of a line ending is made visible.
 */
function lineEndsOf(text: string): Extension {
  const isCrLf = text.includes("\r\n") && !/(^|[^\r])\n/.test(text);
  if (!isCrLf) return [EditorState.lineSeparator.of("\n"), highlightSpecialChars()];
  const pasted = EditorView.clipboardInputFilter.of((some) => some.replace(/\r?\n/g, "\r\n"));
  return [EditorState.lineSeparator.of("\r\n"), highlightSpecialChars(), pasted];
}
