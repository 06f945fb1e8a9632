import type { Bytes } from "../api/bytes.ts";
import { isKubernetesProtobuf, kubernetesObjectOf } from "./kubernetes-object.ts";
import { plainTextOf } from "./plain-text.ts";

const PREVIEW_CHARACTERS = 160;

/** A value in one short line. */
export function previewOf(value: Bytes): string {
  const object = isKubernetesProtobuf(value) ? kubernetesObjectOf(value) : undefined;
  if (object !== undefined) {
    const { kind, namespace, name } = object;
    return `${kind} ${namespace === "" ? "" : `${namespace}/`}${name}`;
  }
  // A character may be cut in two at the end.
  const text = plainTextOf(value) ?? plainTextOf(value.slice(0, 4 * PREVIEW_CHARACTERS));
  if (text === undefined) return `${value.length} bytes`;
  return text.slice(0, PREVIEW_CHARACTERS).replaceAll(/\s+/g, " ");
}
