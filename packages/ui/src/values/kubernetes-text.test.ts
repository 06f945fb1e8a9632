import { expect, test } from "vitest";
import { schema } from "../gen/kubernetes-schema.ts";
import { kubernetesObjectOf } from "./kubernetes-object.ts";
import { protobufObjectText } from "./kubernetes-text.ts";
import { comparableText } from "./value-format.ts";

/** Encoded by `buf convert` with the generated.proto files of Kubernetes 1.34. */
const POD = atob(
  "CtcCCg93ZWItN2Q0YjkteDJ4OHESCndlYi03ZDRiOS0aBHNob3AiACokMGY2ZjNjMWUtOGE1Mi00YTBlLTliNmUt" +
    "MmYxZjBhNmY1ZDExMgA4AUIICOWy7tkGEABKCAjNuu7ZBhAAUB5aCgoDYXBwEgN3ZWJaGgoRcG9kLXRlbXBsYXRl" +
    "LWhhc2gSBTdkNGI5YhkKBG5vdGUSEWxpbmUgb25lCmxpbmUgdHdvYhwKFHByb21ldGhldXMuaW8vc2NyYXBlEgR0" +
    "cnVlaioKClJlcGxpY2FTZXQaCXdlYi03ZDRiOSIENWIwYyoHYXBwcy92MTABOAFyDWV4YW1wbGUuY29tL2FyDWV4" +
    "YW1wbGUuY29tL2KKAUQKB2t1YmVsZXQSBlVwZGF0ZRoCdjEiCAjmsu7ZBhAAMghGaWVsZHNWMToRCg97ImY6c3Rh" +
    "dHVzIjp7fX1CBnN0YXR1cxIbEhEKA3dlYhIKbmdpbng6MS4yN1IGbm9kZS0xGgkKB1J1bm5pbmc=",
);

function field(number: number, value: string): string {
  const varint = (n: number) =>
    String.fromCharCode(...(n < 128 ? [n] : [n | 128, n >> 7].map((byte) => byte & 255)));
  return varint((number << 3) | 2) + varint(value.length) + value;
}

/** @param type the API version and the kind, with a space between them */
function stored(type: string, message: string): string {
  const [apiVersion = "", kind = ""] = type.split(" ");
  return `k8s\0${field(1, field(1, apiVersion) + field(2, kind))}${field(2, message)}`;
}

test("a built-in kind's fields have names, and its managed fields stand apart", () => {
  const pod = kubernetesObjectOf(stored("v1 Pod", POD))!;
  const { text, managedFields } = protobufObjectText(pod, schema, "outline");
  expect(text).toBe(`apiVersion: "v1"
kind: "Pod"
metadata:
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
spec:
  containers:
    - name: "web"
      image: "nginx:1.27"
  nodeName: "node-1"
status:
  phase: "Running"`);
  expect(managedFields).toBe(`managedFields:
  - manager: "kubelet"
    operation: "Update"
    apiVersion: "v1"
    time: 2027-01-04T13:06:46Z
    fieldsType: "FieldsV1"
    fieldsV1: "{\\"f:status\\":{}}"
    subresource: "status"`);
});

const MINUS_ONE = `${"\xff".repeat(9)}\x01`;
const port = (target: string) => field(2, field(1, field(4, target)));

test.each([
  ["apps/v1 Deployment", field(3, "\x10\x0f"), "status.replicas: 15"],
  ["scheduling.k8s.io/v1 PriorityClass", `\x10${MINUS_ONE}`, "value: -1"],
  [
    "coordination.k8s.io/v1 Lease",
    field(2, field(4, "\x08\x01\x10\xe8\x07")),
    "spec.renewTime: 1970-01-01T00:00:01.000001Z",
  ],
  ["v1 Service", port(`\x08\x00\x10\x50${field(3, "")}`), "spec.ports[0].targetPort: 80"],
  ["v1 Service", port(`\x08\x01\x10\x00${field(3, "web")}`), 'spec.ports[0].targetPort: "web"'],
  [
    "v1 Node",
    field(3, field(1, field(1, "cpu") + field(2, field(1, "2")))),
    'status.capacity.cpu: "2"',
  ],
  ["v1 Secret", field(2, field(1, "a.key") + field(2, "\x08\x01")), 'data["a.key"]: <08 01>'],
  [
    "v1 Pod",
    field(2, field(1, field(2, field(2, "")))),
    "spec.volumes[0].volumeSource.emptyDir: {}",
  ],
  ["v1 PersistentVolumeClaim", field(2, field(5, "")), 'spec.storageClassName: ""'],
  ["new/v1 Kind", field(1, field(1, "a")) + field(2, "\x08\x07"), 'metadata.name: "a"\n2.1: 7'],
  ["constructor name", field(1, field(1, "a")), 'metadata.name: "a"'],
  ["v1 Pod", "\xff", "undecodable: <ff>"],
])("a %s is compared by whole paths (%#)", (type, message, lines) => {
  expect(comparableText(stored(type, message), schema).text.split("\n").slice(2).join("\n")).toBe(
    lines,
  );
});

test.each([
  ["a time beyond all dates", field(8, `\x08${"\xff".repeat(8)}\x01`), "1: 144115188075855871"],
  ["a time with nanoseconds", field(8, "\x08\x01\x10\x05"), "01.000000005Z"],
  ["a label that is no pair", field(11, "\xff"), "labels[0]: <ff>"],
  ["a label with a line break", field(11, field(1, "a\nb") + field(2, "")), '["a\\nb"]: ""'],
  ["a field that is unknown", field(15, "new"), '15: "new"'],
])("nothing is hidden of %s", (_, metadata, shown) => {
  expect(comparableText(stored("v1 Pod", field(1, metadata)), schema).text).toContain(shown);
});

test.each([
  [{ name: "a" }, {}],
  [{}, { name: "a" }],
  [{}, {}],
])("the managed fields of an object in JSON stand apart, between %j and %j", (before, after) => {
  const managedFields = [{ manager: "kubectl", list: [1] }];
  const object = { apiVersion: "a/v1", kind: "CronTab", spec: { managedFields } };
  const metadata = { ...before, managedFields, ...after };
  const shown = comparableText(JSON.stringify({ metadata, ...object }), schema);
  expect(JSON.parse(shown.text)).toEqual({ metadata: { ...before, ...after }, ...object });
  expect(shown.managedFields).toBe(JSON.stringify(managedFields, undefined, 2));
});
