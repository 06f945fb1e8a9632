import { type Bytes, textOf } from "../api/bytes.ts";
import { type ProtobufField, protobufFields } from "./protobuf-fields.ts";

/** The metadata that every Kubernetes object has. */
export interface KubernetesObject {
  readonly apiVersion: string;
  readonly kind: string;
  /** Empty where it has none. */
  readonly namespace: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The encoded message of its kind. Undefined for an object in JSON. */
  readonly protobuf: Bytes | undefined;
}

/** Stands before each object that Kubernetes stores as protobuf. */
const MAGIC = "k8s\0";

/**
 * Reads an object in either format in which Kubernetes stores it.
 *
 * ```
 *  "k8s\0"  Unknown{ 1: TypeMeta{ 1: apiVersion, 2: kind }, 2: object }
 *                                 object{ 1: ObjectMeta{ 1: name, 3: namespace, 11: labels }, … }
 * ```
 *
 * Source: https://kubernetes.io/docs/reference/using-api/api-concepts/#protobuf-encoding
 */
export function kubernetesObjectOf(value: Bytes): KubernetesObject | undefined {
  if (isKubernetesProtobuf(value)) return objectOfProtobuf(value.slice(MAGIC.length));
  if (!/^\s*\{/.test(value.slice(0, 64)) || !value.includes('"kind"')) return undefined;
  return objectOfJson(value);
}

export function isKubernetesProtobuf(value: Bytes): boolean {
  return value.startsWith(MAGIC);
}

function objectOfProtobuf(bytes: Bytes): KubernetesObject | undefined {
  const unknown = protobufFields(bytes);
  const type = fieldsAt(unknown, 1);
  const raw = bytesAt(unknown, 2);
  if (type === undefined || raw === undefined) return undefined;
  const meta = fieldsAt(protobufFields(raw), 1);
  const labels = (meta ?? [])
    .filter(({ number }) => number === 11)
    .map(({ value }) => (typeof value === "string" ? protobufFields(value) : undefined))
    .map((pair) => [textAt(pair, 1), textAt(pair, 2)] as const);
  return {
    apiVersion: textAt(type, 1),
    kind: textAt(type, 2),
    namespace: textAt(meta, 3),
    name: textAt(meta, 1),
    labels: Object.fromEntries(labels),
    protobuf: raw,
  };
}

function objectOfJson(value: Bytes): KubernetesObject | undefined {
  let parsed: unknown;
  try {
    parsed = JSON.parse(textOf(value) ?? "");
  } catch {
    return undefined;
  }
  const { apiVersion, kind, metadata } = parsed as Record<string, unknown>;
  if (typeof apiVersion !== "string" || typeof kind !== "string") return undefined;
  const { name, namespace, labels } = (metadata ?? {}) as Record<string, unknown>;
  return {
    apiVersion,
    kind,
    namespace: typeof namespace === "string" ? namespace : "",
    name: typeof name === "string" ? name : "",
    labels: Object.fromEntries(Object.entries(labels ?? {}).map(([k, v]) => [k, String(v)])),
    protobuf: undefined,
  };
}

type Fields = readonly ProtobufField[] | undefined;

function bytesAt(fields: Fields, number: number): Bytes | undefined {
  const value = fields?.find((field) => field.number === number)?.value;
  return typeof value === "string" ? value : undefined;
}

function fieldsAt(fields: Fields, number: number): Fields {
  const bytes = bytesAt(fields, number);
  return bytes === undefined ? undefined : protobufFields(bytes);
}

function textAt(fields: Fields, number: number): string {
  return textOf(bytesAt(fields, number) ?? "") ?? "";
}
