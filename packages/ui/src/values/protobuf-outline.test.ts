import { expect, test } from "vitest";
import { KUBERNETES_OBJECT } from "./kubernetes-schema.js";
import { protobufOutline } from "./protobuf-outline.js";

/** Encoded by `buf convert` with the generated.proto files of Kubernetes 1.34. */
const POD = atob(
  "CtcCCg93ZWItN2Q0YjkteDJ4OHESCndlYi03ZDRiOS0aBHNob3AiACokMGY2ZjNjMWUtOGE1Mi00YTBlLTliNmUt" +
    "MmYxZjBhNmY1ZDExMgA4AUIICOWy7tkGEABKCAjNuu7ZBhAAUB5aCgoDYXBwEgN3ZWJaGgoRcG9kLXRlbXBsYXRl" +
    "LWhhc2gSBTdkNGI5YhkKBG5vdGUSEWxpbmUgb25lCmxpbmUgdHdvYhwKFHByb21ldGhldXMuaW8vc2NyYXBlEgR0" +
    "cnVlaioKClJlcGxpY2FTZXQaCXdlYi03ZDRiOSIENWIwYyoHYXBwcy92MTABOAFyDWV4YW1wbGUuY29tL2FyDWV4" +
    "YW1wbGUuY29tL2KKAUQKB2t1YmVsZXQSBlVwZGF0ZRoCdjEiCAjmsu7ZBhAAMghGaWVsZHNWMToRCg97ImY6c3Rh" +
    "dHVzIjp7fX1CBnN0YXR1cxIbEhEKA3dlYhIKbmdpbng6MS4yN1IGbm9kZS0xGgkKB1J1bm5pbmc=",
);

const field = (number: number, value: string) =>
  String.fromCharCode((number << 3) | 2, value.length) + value;

test("a Kubernetes object's metadata has names, and its other fields have numbers", () => {
  expect(protobufOutline(POD, KUBERNETES_OBJECT)).toBe(`metadata:
  name: "web-7d4b9-x2x8q"
  generateName: "web-7d4b9-"
  namespace: "shop"
  uid: "0f6f3c1e-8a52-4a0e-9b6e-2f1f0a6f5d11"
  generation: 1
  creationTimestamp: 2027-01-04T13:06:45Z
  deletionTimestamp: 2027-01-04T13:23:25Z
  deletionGracePeriodSeconds: 30
  labels:
    app: "web"
    pod-template-hash: "7d4b9"
  annotations:
    note: "line one\\nline two"
    prometheus.io/scrape: "true"
  ownerReferences:
    - kind: "ReplicaSet"
      name: "web-7d4b9"
      uid: "5b0c"
      apiVersion: "apps/v1"
      controller: true
      blockOwnerDeletion: true
  finalizers:
    - "example.com/a"
    - "example.com/b"
  managedFields:
    - manager: "kubelet"
      operation: "Update"
      apiVersion: "v1"
      time: 2027-01-04T13:06:46Z
      fieldsType: "FieldsV1"
      fieldsV1:
        Raw: "{\\"f:status\\":{}}"
      subresource: "status"
2:
  2:
    1: "web"
    2: "nginx:1.27"
  10: "node-1"
3:
  1: "Running"`);
});

test.each([
  ["a time beyond all dates", field(8, `\x08${"\xff".repeat(8)}\x01`), "1: 144115188075855871"],
  ["a time with a fraction", field(8, "\x08\x01\x10\x05"), "2: 5"],
  ["a label that is no pair", field(11, "\xff"), "- <ff>"],
  ["a label with a line break", field(11, field(1, "a\nb") + field(2, "")), '"a\\nb": ""'],
  ["a field that is unknown", field(15, "new"), '15: "new"'],
])("nothing is hidden of %s", (_, metadata, shown) => {
  expect(protobufOutline(field(1, metadata), KUBERNETES_OBJECT)).toContain(shown);
});
