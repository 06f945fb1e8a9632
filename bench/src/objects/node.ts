import { metadataOf } from "./metadata.js";
import type { ObjectTemplate } from "./object-writer.js";
import { encodeMessage } from "./proto-encoder.js";
import { EVENT, inEnvelope, LEASE, NODE } from "./schemas.js";
import { slot } from "./slots.js";
import type { Vocabulary } from "./vocabulary.js";

const POOL = "prod-pool";

/** Images that a kubelet lists in the status of its node (`--node-status-max-images`). */
const IMAGES = 50;

/** The nodes of one pool. The images make up more than half of each. */
export function nodeTemplate(words: Vocabulary): ObjectTemplate {
  const zone = `eu-central-1${words.pick(["a", "b", "c"])}`;
  const type = `m6i.${words.between(2, 16)}xlarge`;
  const labels = {
    "kubernetes.io/arch": "amd64",
    "kubernetes.io/os": "linux",
    pool: words.service(),
    "node.kubernetes.io/instance-type": type,
    "beta.kubernetes.io/instance-type": type,
    "topology.kubernetes.io/region": "eu-central-1",
    "topology.kubernetes.io/zone": zone,
    "failure-domain.beta.kubernetes.io/zone": zone,
    "kubernetes.io/hostname": slot("i"),
  };
  const annotations = {
    "volumes.kubernetes.io/controller-managed-attach-detach": "true",
    "csi.volume.kubernetes.io/nodeid": `{"ebs.csi.aws.com":"i-${words.hex(17)}"}`,
  };
  const status = statusOf(words);
  const metadata = metadataOf({
    name: POOL,
    labels,
    annotations,
    managers: [
      { name: "kubelet", apiVersion: "v1", fields: { spec: { providerID: "" } } },
      { name: "kubelet", apiVersion: "v1", fields: { status }, subresource: "status" },
    ],
  });
  const spec = { podCIDR: "10.116.3.0/24", providerID: `aws:///${zone}/${slot("i")}` };
  const node = encodeMessage({ metadata, spec, status }, NODE);
  return {
    key: `/registry/minions/${POOL}-`,
    value: inEnvelope({ apiVersion: "v1", kind: "Node" }, node),
  };
}

const CONDITIONS = [
  [
    "MemoryPressure",
    "False",
    "KubeletHasSufficientMemory",
    "kubelet has sufficient memory available",
  ],
  ["DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"],
  ["PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"],
  ["Ready", "True", "KubeletReady", "kubelet is posting ready status"],
] as const;

function statusOf(words: Vocabulary) {
  const amounts = [
    { key: "cpu", value: "16" },
    { key: "ephemeral-storage", value: "104845292Ki" },
    { key: "memory", value: "64816852Ki" },
    { key: "pods", value: "110" },
  ];
  return {
    capacity: amounts,
    allocatable: amounts,
    conditions: CONDITIONS.map(([type, status, reason, message]) => ({
      type,
      status,
      lastProbeTime: slot("s"),
      lastTransitionTime: slot("t"),
      reason,
      message,
    })),
    addresses: [
      { type: "InternalIP", address: slot("i") },
      { type: "Hostname", address: `ip-${slot("i")}.eu-central-1.compute.internal` },
    ],
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    nodeInfo: {
      machineID: words.hex(32),
      systemUUID: slot("u"),
      bootID: slot("u"),
      kernelVersion: "6.8.0-1021-aws",
      osImage: "Ubuntu 24.04.2 LTS",
      containerRuntimeVersion: "containerd://1.7.27",
      kubeletVersion: "v1.33.1",
      operatingSystem: "linux",
      architecture: "amd64",
    },
    images: Array.from({ length: IMAGES }, () => {
      const name = `registry.example.com/${words.team()}/${words.service()}`;
      const names = [`${name}@sha256:${words.hex(64)}`, `${name}:v1.${words.between(0, 99)}.3`];
      return { names, sizeBytes: words.between(5_000_000, 900_000_000) };
    }),
  };
}

/** The lease that a node renews every ten seconds. */
export function leaseTemplate(): ObjectTemplate {
  const namespace = "kube-node-lease";
  const spec = { holderIdentity: `${POOL}-${slot("n")}`, leaseDurationSeconds: 40 };
  const metadata = metadataOf({
    name: POOL,
    namespace,
    managers: [{ name: "kubelet", apiVersion: "coordination.k8s.io/v1", fields: { spec } }],
  });
  const lease = encodeMessage({ metadata, spec: { ...spec, renewTime: slot("s") } }, LEASE);
  return {
    key: `/registry/leases/${namespace}/${POOL}-`,
    value: inEnvelope({ apiVersion: "coordination.k8s.io/v1", kind: "Lease" }, lease),
  };
}

const REASONS = [
  ["Scheduled", "Successfully assigned the pod to a node", "default-scheduler"],
  ["Pulled", "Container image is already present on machine", "kubelet"],
  ["Created", "Created container", "kubelet"],
  ["Started", "Started container", "kubelet"],
  ["Unhealthy", "Readiness probe failed: connection refused", "kubelet"],
  ["BackOff", "Back-off restarting failed container", "kubelet"],
] as const;

/** What happened to a pod. */
export function eventTemplate(words: Vocabulary): ObjectTemplate {
  const namespace = words.team();
  const pod = `${words.service()}-${words.hex(10)}`;
  const [reason, message, component] = words.pick(REASONS);
  const event = {
    involvedObject: {
      kind: "Pod",
      namespace,
      name: `${pod}-${slot("m")}`,
      uid: slot("u"),
      apiVersion: "v1",
      resourceVersion: slot("f"),
      fieldPath: `spec.containers{${pod.slice(0, -11)}}`,
    },
    reason,
    message: `${message} ${pod}`,
    source: { component, host: `${POOL}-${slot("m")}` },
    firstTimestamp: slot("t"),
    lastTimestamp: slot("s"),
    count: 1,
    type: "Normal",
    reportingComponent: component,
    reportingInstance: `${POOL}-${slot("m")}`,
  };
  const metadata = metadataOf({
    name: `${pod}.18${words.hex(9)}`,
    namespace,
    managers: [{ name: component, apiVersion: "v1", fields: event }],
  });
  return {
    key: `/registry/events/${namespace}/${pod}.18${words.hex(9)}-`,
    value: inEnvelope(
      { apiVersion: "v1", kind: "Event" },
      encodeMessage({ metadata, ...event }, EVENT),
    ),
  };
}
