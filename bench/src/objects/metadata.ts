import type { Json, JsonObject } from "./proto-encoder.js";
import { slot } from "./slots.js";

export interface MetadataOptions {
  readonly name: string;
  readonly namespace?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly owner?: {
    readonly apiVersion: string;
    readonly kind: string;
    readonly name: string;
    readonly uid: string;
  };
  /** Who applied which part of the object: its managed fields are those of these parts. */
  readonly managers: readonly Manager[];
}

export interface Manager {
  readonly name: string;
  readonly apiVersion: string;
  readonly fields: JsonObject;
  readonly subresource?: string;
}

/** The metadata of an object whose name ends with the slot that says its number. */
export function metadataOf(options: MetadataOptions): JsonObject {
  const { name, namespace, labels, annotations, owner } = options;
  const given = { ...(annotations && { annotations }), ...(labels && { labels }) };
  return {
    name: `${name}-${slot("n")}`,
    ...(owner && { generateName: `${name}-` }),
    ...(namespace !== undefined && { namespace }),
    selfLink: "",
    uid: slot("u"),
    resourceVersion: "",
    generation: 1,
    creationTimestamp: slot("t"),
    ...given,
    ...(owner && { ownerReferences: [{ ...owner, controller: true, blockOwnerDeletion: true }] }),
    managedFields: options.managers.map((manager, i) => ({
      manager: manager.name,
      operation: "Update",
      apiVersion: manager.apiVersion,
      time: slot(manager.subresource === undefined ? "t" : "s"),
      fieldsType: "FieldsV1",
      fieldsV1: JSON.stringify(
        fieldsOf(i === 0 ? { metadata: given, ...manager.fields } : manager.fields),
      ),
      subresource: manager.subresource ?? "",
    })),
  };
}

/** The fields by which the API server tells list entries apart, so that each entry has an owner. */
const LIST_KEYS = ["name", "type", "containerPort", "mountPath", "ip", "uid"];

/** The set of fields of a part, in the form of `FieldsV1`: every name again, which is why it is long. */
function fieldsOf(value: Json): JsonObject {
  if (Array.isArray(value)) {
    const entries = (value as readonly Json[]).map((one) => {
      const key = typeof one === "object" && LIST_KEYS.find((name) => name in one);
      if (!key) return undefined;
      const name = `k:${JSON.stringify({ [key]: (one as JsonObject)[key] })}`;
      return [name, { ".": {}, ...fieldsOf(one) }] as const;
    });
    return Object.fromEntries(entries.filter((entry) => entry !== undefined));
  }
  if (typeof value !== "object") return {};
  return Object.fromEntries(
    Object.entries(value as JsonObject).map(([name, part]) => [`f:${name}`, fieldsOf(part)]),
  );
}
