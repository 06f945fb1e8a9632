import { useSignal } from "@preact/signals";
import { useCallback, useMemo } from "preact/hooks";
import type { Bytes } from "../api/bytes.ts";
import { Choice } from "../parts/choice.tsx";
import { useResponse } from "../parts/use-response.ts";
import { hexDump } from "./hex-dump.ts";
import { hexOfBytes } from "./hex-text.ts";
import { type JsonPiece, jsonPieces } from "./json-pieces.ts";
import type { KubernetesObject } from "./kubernetes-object.ts";
import { jsonObjectText, protobufObjectText } from "./kubernetes-text.ts";
import { useKubernetesSchema } from "./use-kubernetes-schema.tsx";
import { FORM_LABELS, formsOf, type ValueFormatName, type ValueFormats } from "./value-format.ts";
import { yamlOf } from "./yaml-text.ts";

/** What is drawn at first; a browser takes long for lines without an end. */
const SHOWN_CHARACTERS_MAX = 200_000;

/** Shows a value in its most informative format, with the others a click away. */
export function ValueView({ value }: { readonly value: Bytes }) {
  const forms = useMemo(() => formsOf(value), [value]);
  const wanted = useSignal<ValueFormatName | undefined>(undefined);
  const name = forms.names.find((known) => known === wanted.value) ?? forms.names[0]!;
  return (
    <div class="value">
      <div class="tools">
        <Choice
          label="Show the value as"
          options={forms.names.map((form) => ({ value: form, label: FORM_LABELS[form] }))}
          chosen={name}
          onChoose={(form) => {
            wanted.value = form;
          }}
        />
        <CopyButton text={forms.text ?? hexOfBytes(value)} />
      </div>
      <ValueBody value={value} forms={forms} name={name} />
    </div>
  );
}

/** Browsers give no clipboard to a site that comes by plain HTTP from another machine. */
function CopyButton({ text }: { readonly text: string }) {
  const copied = useSignal<string | undefined>(undefined);
  if (navigator.clipboard === undefined) return null;
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => (copied.value = text),
      () => (copied.value = undefined),
    );
  return (
    <button type="button" class="plain" onClick={() => void copy()}>
      {copied.value === text ? "Copied" : "Copy"}
    </button>
  );
}

function ValueBody(props: { value: Bytes; forms: ValueFormats; name: ValueFormatName }) {
  const { value, forms, name } = props;
  if (value === "") return <p class="empty">The value is empty.</p>;
  if (name === "object" && forms.object !== undefined) {
    return <ObjectView object={forms.object} forms={forms} />;
  }
  if (name === "json" && forms.json !== undefined) return <JsonText pieces={forms.json} />;
  if (name === "yaml" && forms.json !== undefined) return <YamlText json={forms.text ?? ""} />;
  return <LongText text={name === "hex" ? hexDump(value) : (forms.text ?? "")} />;
}

function ObjectView({ object, forms }: { object: KubernetesObject; forms: ValueFormats }) {
  const labels = Object.entries(object.labels);
  return (
    <>
      <div class="object">
        <p class="kind">
          {object.kind} <span class="quiet">{object.apiVersion}</span>
        </p>
        <p class="object-name">
          {object.namespace === "" ? null : <span class="quiet">{object.namespace} / </span>}
          {object.name}
        </p>
        {labels.length === 0 ? null : (
          <ul class="labels" aria-label="Labels">
            {labels.map(([label, text]) => (
              <li key={label}>
                {label}={text}
              </li>
            ))}
          </ul>
        )}
      </div>
      <ObjectFields object={object} forms={forms} />
    </>
  );
}

function ObjectFields({ object, forms }: { object: KubernetesObject; forms: ValueFormats }) {
  const isProtobuf = object.protobuf !== undefined;
  const [schema, warning] = useKubernetesSchema({ isNeeded: isProtobuf });
  const shown = useMemo(() => {
    if (isProtobuf) return schema && protobufObjectText(object, schema, "outline");
    return jsonObjectText((forms.json ?? []).map(({ text }) => text).join(""));
  }, [isProtobuf, object, forms, schema]);
  if (shown === undefined) return <p class="quiet">Reading …</p>;
  return (
    <>
      {warning}
      {isProtobuf ? (
        <LongText text={shown.text} />
      ) : (
        <JsonText pieces={jsonPieces(shown.text) ?? []} />
      )}
      {shown.managedFields === "" ? null : (
        <details class="managed">
          <summary>managedFields</summary>
          <LongText text={shown.managedFields} />
        </details>
      )}
    </>
  );
}

function JsonText({ pieces }: { pieces: readonly JsonPiece[] }) {
  if (pieces.length > 20_000) return <LongText text={pieces.map(({ text }) => text).join("")} />;
  return (
    <pre class="text">
      {pieces.map(({ kind, text }, i) =>
        kind === "mark" ? (
          text
        ) : (
          <span key={i} class={`json-${kind}`}>
            {text}
          </span>
        ),
      )}
    </pre>
  );
}

/** The library that writes YAML is loaded when somebody asks for it. */
function YamlText({ json }: { json: string }) {
  const [result] = useResponse(useCallback(() => yamlOf(json), [json]));
  const { value = "", error } = result.value;
  if (error === undefined) return <LongText text={value} />;
  return <p class="warning">This value can't be shown as YAML: {error.message}</p>;
}

function LongText({ text }: { text: string }) {
  const isWhole = useSignal(false);
  const isCut = !isWhole.value && text.length > SHOWN_CHARACTERS_MAX;
  return (
    <>
      <pre class="text">{isCut ? text.slice(0, SHOWN_CHARACTERS_MAX) : text}</pre>
      {isCut ? (
        <button
          type="button"
          onClick={() => {
            isWhole.value = true;
          }}
        >
          Show the other {Math.ceil((text.length - SHOWN_CHARACTERS_MAX) / 1000)} kB
        </button>
      ) : null}
    </>
  );
}
