import { metadataOf } from "./metadata.js";
import type { ObjectTemplate } from "./object-writer.js";
import { encodeMessage, type JsonObject } from "./proto-encoder.js";
import { inEnvelope, POD } from "./schemas.js";
import { slot } from "./slots.js";
import type { Vocabulary } from "./vocabulary.js";

/** The pods of one Deployment: a service, and in half of them the proxy of a service mesh beside it. */
export function podTemplate(words: Vocabulary): ObjectTemplate {
  const namespace = words.team();
  const name = words.service();
  const hash = words.hex(10);
  const images = words.prng.below(2) === 0 ? [name] : [name, "mesh-proxy"];
  const containers = images.map((image, i) => container(words, image, i));
  const labels = {
    app: name,
    "app.kubernetes.io/name": name,
    "app.kubernetes.io/instance": `${name}-prod`,
    "app.kubernetes.io/managed-by": "Helm",
    team: namespace,
    "pod-template-hash": hash,
  };
  const annotations = {
    "checksum/config": words.hex(64),
    "prometheus.io/scrape": "true",
    "prometheus.io/port": "8080",
    "prometheus.io/path": "/metrics",
    "kubectl.kubernetes.io/restartedAt": "2026-11-02T10:21:07Z",
  };
  const spec = specOf(containers, `${name}-sa`);
  const status = statusOf(
    containers,
    images.map(() => `sha256:${words.hex(64)}`),
  );
  const metadata = metadataOf({
    name: `${name}-${hash}`,
    namespace,
    labels,
    annotations,
    owner: { apiVersion: "apps/v1", kind: "ReplicaSet", name: `${name}-${hash}`, uid: words.uid() },
    managers: [
      { name: "kube-controller-manager", apiVersion: "v1", fields: { spec } },
      { name: "kubelet", apiVersion: "v1", fields: { status }, subresource: "status" },
    ],
  });
  const pod = encodeMessage({ metadata, spec: { ...spec, ...ON_NODE }, status }, POD);
  return {
    key: `/registry/pods/${namespace}/${name}-${hash}-`,
    value: inEnvelope({ apiVersion: "v1", kind: "Pod" }, pod),
  };
}

const ON_NODE = { nodeName: `prod-pool-${slot("m")}` };

function container(words: Vocabulary, name: string, index: number): JsonObject {
  const settings = new Map(
    Array.from({ length: words.between(4, 24) }, () => [words.setting(), words.value()]),
  );
  const secrets = Array.from({ length: words.between(0, 3) }, () => words.setting());
  const probe = (path: string) => ({
    handler: { httpGet: { path, port: 8080 + index, host: "", scheme: "HTTP" } },
    initialDelaySeconds: 5,
    timeoutSeconds: 1,
    periodSeconds: 10,
    successThreshold: 1,
    failureThreshold: 3,
  });
  const amounts = [
    { key: "cpu", value: `${words.between(1, 20) * 100}m` },
    { key: "memory", value: `${words.between(1, 16) * 128}Mi` },
  ];
  return {
    name,
    image: `registry.example.com/${words.team()}/${name}:v1.${words.between(0, 99)}.3`,
    args: ["--config=/etc/service/config.yaml", `--name=${name}`, "--log-format=json"],
    ports: [{ name: "http", containerPort: 8080 + index, protocol: "TCP" }],
    env: [
      {
        name: "POD_NAME",
        valueFrom: { fieldRef: { apiVersion: "v1", fieldPath: "metadata.name" } },
      },
      ...[...settings].map(([setting, value]) => ({ name: setting!, value: value! })),
      ...secrets.map((secret) => ({
        name: `${secret}_SECRET`,
        valueFrom: {
          secretKeyRef: { localObjectReference: { name: `${name}-credentials` }, key: secret },
        },
      })),
    ],
    resources: { limits: amounts, requests: amounts },
    volumeMounts: [
      { name: "config", readOnly: true, mountPath: "/etc/service" },
      { name: "tmp", mountPath: "/tmp" },
      {
        name: TOKEN_VOLUME,
        readOnly: true,
        mountPath: "/var/run/secrets/kubernetes.io/serviceaccount",
      },
    ],
    livenessProbe: probe("/healthz"),
    readinessProbe: probe("/readyz"),
    terminationMessagePath: "/dev/termination-log",
    imagePullPolicy: "IfNotPresent",
    terminationMessagePolicy: "File",
    securityContext: {
      runAsNonRoot: true,
      readOnlyRootFilesystem: true,
      allowPrivilegeEscalation: false,
    },
  };
}

const TOKEN_VOLUME = "kube-api-access-q4zv8";

function specOf(containers: readonly JsonObject[], account: string): JsonObject {
  const reference = (name: string) => ({ localObjectReference: { name } });
  const namespace = { apiVersion: "v1", fieldPath: "metadata.namespace" };
  const sources: readonly JsonObject[] = [
    { serviceAccountToken: { audience: "", expirationSeconds: 3607, path: "token" } },
    { configMap: { ...reference("kube-root-ca.crt"), items: [{ key: "ca.crt", path: "ca.crt" }] } },
    { downwardAPI: { items: [{ path: "namespace", fieldRef: namespace }] } },
  ];
  const toleration = { operator: "Exists", effect: "NoExecute", tolerationSeconds: 300 };
  return {
    volumes: [
      { name: "config", volumeSource: { configMap: { ...reference(account), defaultMode: 420 } } },
      { name: "tmp", volumeSource: { emptyDir: { medium: "" } } },
      { name: TOKEN_VOLUME, volumeSource: { projected: { sources, defaultMode: 420 } } },
    ],
    containers,
    restartPolicy: "Always",
    terminationGracePeriodSeconds: 30,
    dnsPolicy: "ClusterFirst",
    serviceAccountName: account,
    serviceAccount: account,
    securityContext: { runAsUser: 1000, fsGroup: 2000 },
    schedulerName: "default-scheduler",
    tolerations: [
      { key: "node.kubernetes.io/not-ready", ...toleration },
      { key: "node.kubernetes.io/unreachable", ...toleration },
    ],
    priority: 0,
    enableServiceLinks: true,
    preemptionPolicy: "PreemptLowerPriority",
  };
}

const CONDITIONS = [
  "PodReadyToStartContainers",
  "Initialized",
  "Ready",
  "ContainersReady",
  "PodScheduled",
];

function statusOf(containers: readonly JsonObject[], digests: readonly string[]): JsonObject {
  return {
    phase: "Running",
    conditions: CONDITIONS.map((type) => ({
      type,
      status: "True",
      lastTransitionTime: slot(type.endsWith("Ready") ? "s" : "t"),
      reason: "",
      message: "",
    })),
    hostIP: slot("i"),
    podIP: slot("i"),
    startTime: slot("t"),
    containerStatuses: containers.map(({ name, image }, i) => ({
      name: name!,
      state: { running: { startedAt: slot("t") } },
      ready: true,
      restartCount: 0,
      image: image!,
      imageID: `registry.example.com/${name}@${digests[i]}`,
      containerID: `containerd://${slot("h")}`,
      started: true,
    })),
    qosClass: "Guaranteed",
    podIPs: [{ ip: slot("i") }],
    hostIPs: [{ ip: slot("i") }],
  };
}
