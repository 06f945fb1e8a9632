import { bytesField, encodeMessage, type Json, type Schema } from "./proto-encoder.js";

/*
 * The numbers of the fields that are used here, from the generated.proto files of k8s.io/api/core/v1,
 * k8s.io/api/coordination/v1 and k8s.io/apimachinery, v0.33.
 */

/** Seconds as a varint of five bytes, for which a slot holds the place. */
const time = (value: Json): Buffer => Buffer.concat([Buffer.from([0x08]), Buffer.from(`${value}`)]);
const quantity = (value: Json): Buffer => encodeMessage({ string: value }, { string: 1 });
/** `IntOrString { type = 1, intVal = 2, strVal = 3 }`, here always a number. */
const port = (value: Json): Buffer =>
  encodeMessage({ type: 0, intVal: value, strVal: "" }, { type: 1, intVal: 2, strVal: 3 });
const raw = (value: Json): Buffer => bytesField(1, Buffer.from(`${value}`));

/** The map of quantities of a node or a container: its entries are messages themselves. */
const QUANTITY_ENTRY: Schema = { key: 1, value: [2, quantity] };

export const OBJECT_META: Schema = {
  name: 1,
  generateName: 2,
  namespace: 3,
  selfLink: 4,
  uid: 5,
  resourceVersion: 6,
  generation: 7,
  creationTimestamp: [8, time],
  labels: [11, "map"],
  annotations: [12, "map"],
  ownerReferences: [
    13,
    { apiVersion: 5, kind: 1, name: 3, uid: 4, controller: 6, blockOwnerDeletion: 7 },
  ],
  managedFields: [
    17,
    {
      manager: 1,
      operation: 2,
      apiVersion: 3,
      time: [4, time],
      fieldsType: 6,
      fieldsV1: [7, raw],
      subresource: 8,
    },
  ],
};

const KEY_REFERENCE: Schema = { localObjectReference: [1, { name: 1 }], key: 2 };
const FIELD_REFERENCE: Schema = { apiVersion: 1, fieldPath: 2 };

const PROBE: Schema = {
  handler: [1, { httpGet: [2, { path: 1, port: [2, port], host: 3, scheme: 4 }] }],
  initialDelaySeconds: 2,
  timeoutSeconds: 3,
  periodSeconds: 4,
  successThreshold: 5,
  failureThreshold: 6,
};

const CONTAINER: Schema = {
  name: 1,
  image: 2,
  command: 3,
  args: 4,
  workingDir: 5,
  ports: [6, { name: 1, hostPort: 2, containerPort: 3, protocol: 4 }],
  env: [
    7,
    {
      name: 1,
      value: 2,
      valueFrom: [
        3,
        {
          fieldRef: [1, FIELD_REFERENCE],
          configMapKeyRef: [3, KEY_REFERENCE],
          secretKeyRef: [4, KEY_REFERENCE],
        },
      ],
    },
  ],
  resources: [8, { limits: [1, QUANTITY_ENTRY], requests: [2, QUANTITY_ENTRY] }],
  volumeMounts: [9, { name: 1, readOnly: 2, mountPath: 3, subPath: 4 }],
  livenessProbe: [10, PROBE],
  readinessProbe: [11, PROBE],
  terminationMessagePath: 13,
  imagePullPolicy: 14,
  terminationMessagePolicy: 20,
  securityContext: [
    15,
    {
      privileged: 2,
      runAsUser: 4,
      runAsNonRoot: 5,
      readOnlyRootFilesystem: 6,
      allowPrivilegeEscalation: 7,
    },
  ],
};

const VOLUME_SOURCE: Schema = {
  emptyDir: [2, { medium: 1 }],
  secret: [6, { secretName: 1, defaultMode: 3 }],
  configMap: [19, { localObjectReference: [1, { name: 1 }], defaultMode: 3 }],
  projected: [
    26,
    {
      sources: [
        1,
        {
          configMap: [
            3,
            { localObjectReference: [1, { name: 1 }], items: [2, { key: 1, path: 2 }] },
          ],
          downwardAPI: [2, { items: [1, { path: 1, fieldRef: [2, FIELD_REFERENCE] }] }],
          serviceAccountToken: [4, { audience: 1, expirationSeconds: 2, path: 3 }],
        },
      ],
      defaultMode: 2,
    },
  ],
};

const CONDITION: Schema = {
  type: 1,
  status: 2,
  lastProbeTime: [3, time],
  lastTransitionTime: [4, time],
  reason: 5,
  message: 6,
};

export const POD: Schema = {
  metadata: [1, OBJECT_META],
  spec: [
    2,
    {
      volumes: [1, { name: 1, volumeSource: [2, VOLUME_SOURCE] }],
      containers: [2, CONTAINER],
      restartPolicy: 3,
      terminationGracePeriodSeconds: 4,
      dnsPolicy: 6,
      nodeSelector: [7, "map"],
      serviceAccountName: 8,
      serviceAccount: 9,
      nodeName: 10,
      securityContext: [14, { runAsUser: 2, fsGroup: 5 }],
      schedulerName: 19,
      tolerations: [22, { key: 1, operator: 2, value: 3, effect: 4, tolerationSeconds: 5 }],
      priority: 25,
      enableServiceLinks: 30,
      preemptionPolicy: 31,
    },
  ],
  status: [
    3,
    {
      phase: 1,
      conditions: [2, CONDITION],
      hostIP: 5,
      podIP: 6,
      startTime: [7, time],
      containerStatuses: [
        8,
        {
          name: 1,
          state: [2, { running: [2, { startedAt: [1, time] }] }],
          ready: 4,
          restartCount: 5,
          image: 6,
          imageID: 7,
          containerID: 8,
          started: 9,
        },
      ],
      qosClass: 9,
      podIPs: [12, { ip: 1 }],
      hostIPs: [16, { ip: 1 }],
    },
  ],
};

export const NODE: Schema = {
  metadata: [1, OBJECT_META],
  spec: [2, { podCIDR: 1, providerID: 3, podCIDRs: 7 }],
  status: [
    3,
    {
      capacity: [1, QUANTITY_ENTRY],
      allocatable: [2, QUANTITY_ENTRY],
      conditions: [4, CONDITION],
      addresses: [5, { type: 1, address: 2 }],
      daemonEndpoints: [6, { kubeletEndpoint: [1, { Port: 1 }] }],
      nodeInfo: [
        7,
        {
          machineID: 1,
          systemUUID: 2,
          bootID: 3,
          kernelVersion: 4,
          osImage: 5,
          containerRuntimeVersion: 6,
          kubeletVersion: 7,
          operatingSystem: 9,
          architecture: 10,
        },
      ],
      images: [8, { names: 1, sizeBytes: 2 }],
    },
  ],
};

export const EVENT: Schema = {
  metadata: [1, OBJECT_META],
  involvedObject: [
    2,
    { kind: 1, namespace: 2, name: 3, uid: 4, apiVersion: 5, resourceVersion: 6, fieldPath: 7 },
  ],
  reason: 3,
  message: 4,
  source: [5, { component: 1, host: 2 }],
  firstTimestamp: [6, time],
  lastTimestamp: [7, time],
  count: 8,
  type: 9,
  reportingComponent: 14,
  reportingInstance: 15,
};

export const LEASE: Schema = {
  metadata: [1, OBJECT_META],
  spec: [2, { holderIdentity: 1, leaseDurationSeconds: 2, renewTime: [4, time] }],
};

export const CONFIG_MAP: Schema = { metadata: [1, OBJECT_META], data: [2, "map"] };
export const SECRET: Schema = { metadata: [1, OBJECT_META], data: [2, "map"], type: 3 };

/** How the API server marks what is protobuf; then `Unknown { typeMeta = 1, raw = 2, … }`. */
const MAGIC = Buffer.from("k8s\0");

/** An object as it is stored: `kind` of `apiVersion`, encoded, in its envelope. */
export function inEnvelope(type: { apiVersion: string; kind: string }, object: Buffer): Buffer {
  const typeMeta = encodeMessage(type, { apiVersion: 1, kind: 2 });
  const none = Buffer.alloc(0);
  const fields = [typeMeta, object, none, none].map((bytes, i) => bytesField(i + 1, bytes));
  return Buffer.concat([MAGIC, ...fields]);
}
