// The fields that all kinds of Kubernetes objects share.
// Source: pkg/apis/meta/v1/generated.proto in k8s.io/apimachinery 0.34.
import type { Schema } from "./protobuf-outline.js";

const OWNER_REFERENCE: Schema = {
  1: { name: "kind" },
  3: { name: "name" },
  4: { name: "uid" },
  5: { name: "apiVersion" },
  6: { name: "controller", type: "bool" },
  7: { name: "blockOwnerDeletion", type: "bool" },
};

const MANAGED_FIELDS_ENTRY: Schema = {
  1: { name: "manager" },
  2: { name: "operation" },
  3: { name: "apiVersion" },
  4: { name: "time", type: "time" },
  6: { name: "fieldsType" },
  7: { name: "fieldsV1", type: { 1: { name: "Raw" } } },
  8: { name: "subresource" },
};

const OBJECT_META: Schema = {
  1: { name: "name" },
  2: { name: "generateName" },
  3: { name: "namespace" },
  4: { name: "selfLink" },
  5: { name: "uid" },
  6: { name: "resourceVersion" },
  7: { name: "generation" },
  8: { name: "creationTimestamp", type: "time" },
  9: { name: "deletionTimestamp", type: "time" },
  10: { name: "deletionGracePeriodSeconds" },
  11: { name: "labels", repeats: "map" },
  12: { name: "annotations", repeats: "map" },
  13: { name: "ownerReferences", type: OWNER_REFERENCE, repeats: "list" },
  14: { name: "finalizers", repeats: "list" },
  17: { name: "managedFields", type: MANAGED_FIELDS_ENTRY, repeats: "list" },
};

/** The other fields differ: 2 is a Pod's spec, but a Secret's data. */
export const KUBERNETES_OBJECT: Schema = { 1: { name: "metadata", type: OBJECT_META } };
