// Records the change log of a real Kubernetes control plane on etcd, for `kvorum-bench replay`.
// All programs listen on loopback. This script plays the kubelets and the cluster's users.
//
//   node scripts/record-control-plane.mjs --etcd DIR --kubernetes DIR
//
// It writes OUT.db.br and OUT.metrics. With --raw it writes OUT.snap and all the metrics.
import { execFileSync, spawn } from "node:child_process";
import { generateKeyPairSync, randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { homedir, hostname, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { brotliCompressSync, constants } from "node:zlib";
import { writePrivateCopy } from "../bench/src/snapshot/private-copy.ts";

const { values: flags } = parseArgs({
  options: {
    etcd: { type: "string", default: ".kvorum/etcd" },
    kubernetes: { type: "string", default: ".kvorum/kubernetes/bin" },
    out: { type: "string", default: "bench/recording/control-plane" },
    raw: { type: "boolean", default: false },
    /** The first of three ports. */
    port: { type: "string", default: "23790" },
    scenario: { type: "string", default: "rollouts" },
    nodes: { type: "string", default: "100" },
    /** How many rollouts or jobs are begun, one every three seconds. */
    steps: { type: "string", default: "24" },
  },
});
const SCENARIOS = { rollouts: rollOut, jobs: runJob };
if (!(flags.scenario in SCENARIOS)) throw new Error("--scenario must be rollouts or jobs");

const APPLICATIONS = ["web", "api", "cart", "search", "billing", "mail", "media", "login"];
const [etcdUrl, peerUrl] = [0, 1].map((i) => `http://127.0.0.1:${Number(flags.port) + i}`);
const apiPort = Number(flags.port) + 2;
const directory = mkdtempSync(join(tmpdir(), "kvorum-recording-"));
const token = randomUUID();
const children = [];
process.on("SIGINT", () => process.exit(1)).on("SIGTERM", () => process.exit(1));
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});

await startControlPlane();
const nodes = Array.from({ length: Number(flags.nodes) }, (_, i) => `node-${i}`);
for (const [i, name] of nodes.entries()) await addNode(name, i);
void playKubelets();
for (const name of APPLICATIONS) await deploy(name);
await until(async () => {
  const { items } = await api("GET", "/apis/apps/v1/deployments");
  if (items.some(({ spec, status }) => status.readyReplicas !== spec.replicas)) {
    throw new Error("the deployments are not ready");
  }
});
// As in a cluster that has run for a while, the change log holds nothing of its founding.
const before = await fetchMetrics();
etcdctl("compact", "--physical", /current_revision (\d+)/.exec(before)[1]);
for (let step = 0; step < Number(flags.steps); step++) {
  await SCENARIOS[flags.scenario](APPLICATIONS[step % APPLICATIONS.length], step);
  await sleep(3000);
}
await sleep(10_000);
await save(before, await fetchMetrics());
process.exit(0);

function start(folder, name, args) {
  const log = join(directory, `${name}.log`);
  const stdio = ["ignore", "ignore", openSync(log, "w")];
  const child = spawn(resolve(folder, name), args, { cwd: directory, stdio, env: {} });
  children.push(child);
  child.on("exit", () => {
    throw new Error(`${name} has ended:\n${readFileSync(log, "utf8").slice(-2000)}`);
  });
}

async function startControlPlane() {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  writeFileSync(join(directory, "sa.key"), privateKey.export({ type: "sec1", format: "pem" }));
  writeFileSync(join(directory, "tokens"), `${token},admin,1,system:masters\n`);
  start(flags.etcd, "etcd", [
    ...["--listen-client-urls", etcdUrl, "--advertise-client-urls", etcdUrl],
    ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
    `--initial-cluster=default=${peerUrl}`,
  ]);
  await until(fetchMetrics);
  start(flags.kubernetes, "kube-apiserver", [
    ...["--bind-address=127.0.0.1", `--secure-port=${apiPort}`, "--cert-dir=."],
    ...["--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none"],
    ...["--service-account-key-file=sa.key", "--service-account-signing-key-file=sa.key"],
    ...["--service-account-issuer=https://127.0.0.1", "--service-cluster-ip-range=10.96.0.0/16"],
    ...["--token-auth-file=tokens", `--etcd-servers=${etcdUrl}`, "--etcd-compaction-interval=0"],
    // Events expire within the recording, as they do all the time in an older cluster.
    ...["--event-ttl=40s", "--lease-reuse-duration-seconds=2"],
    // Its lease would name this machine, as would those of leader elections.
    "--feature-gates=APIServerIdentity=false",
  ]);
  await until(() => send("GET", "/readyz").then(text));
  const server = `https://127.0.0.1:${apiPort}`;
  const config = {
    "current-context": "it",
    clusters: [{ name: "it", cluster: { server, "certificate-authority": "apiserver.crt" } }],
    users: [{ name: "it", user: { token } }],
    contexts: [{ name: "it", context: { cluster: "it", user: "it" } }],
  };
  writeFileSync(join(directory, "kubeconfig"), JSON.stringify(config));
  const common = ["--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false"];
  start(flags.kubernetes, "kube-scheduler", common);
  start(flags.kubernetes, "kube-controller-manager", [
    ...common,
    // These two would store a certificate and tokens.
    "--controllers=*,-root-ca-certificate-publisher-controller,-serviceaccount-token-controller",
    "--flex-volume-plugin-dir=plugins",
  ]);
}

async function until(attempt) {
  for (let left = 400; ; left--) {
    try {
      return await attempt();
    } catch (error) {
      if (left === 0) throw error;
      await sleep(500);
    }
  }
}

async function send(method, path, body) {
  const type = method === "PATCH" ? "strategic-merge-patch+json" : "json";
  const headers = { authorization: `Bearer ${token}`, "content-type": `application/${type}` };
  const data = body === undefined ? "" : JSON.stringify(body);
  headers["content-length"] = Buffer.byteLength(data);
  headers["user-agent"] = "kubelet";
  const ca = readFileSync(join(directory, "apiserver.crt"));
  const asked = request({ host: "127.0.0.1", port: apiPort, path, method, headers, ca });
  const [response] = await once(asked.end(data), "response");
  // A pod may be gone by the time that its kubelet acts.
  const isGone = response.statusCode === 404 && path.includes("/pods/");
  if (response.statusCode < 300 || isGone) return response;
  throw new Error(`${method} ${path}: ${response.statusCode} ${await text(response)}`);
}

async function api(method, path, body) {
  return JSON.parse(await text(await send(method, path, body)));
}

function etcdctl(...args) {
  execFileSync(resolve(flags.etcd, "etcdctl"), ["--endpoints", etcdUrl, ...args], { env: {} });
}

async function fetchMetrics() {
  return (await fetch(`${etcdUrl}/metrics`)).text();
}

function now() {
  return new Date().toISOString().replace(/\.\d+/, "");
}

function digest() {
  return randomBytes(32).toString("hex");
}

/** Registers a node, and renews its lease every ten seconds, as a kubelet does. */
async function addNode(name, i) {
  const capacity = { cpu: "16", memory: "64Gi", pods: "110", "ephemeral-storage": "200Gi" };
  const conditions = ["MemoryPressure", "DiskPressure", "PIDPressure", "Ready"].map((type) => ({
    type,
    status: type === "Ready" ? "True" : "False",
    reason: type === "Ready" ? "KubeletReady" : `KubeletHasNo${type}`,
    lastHeartbeatTime: now(),
    lastTransitionTime: now(),
  }));
  const images = APPLICATIONS.map((image) => ({
    names: [`registry.example/${image}@sha256:${digest()}`, `registry.example/${image}:1`],
    sizeBytes: 50_000_000,
  }));
  const labels = { "kubernetes.io/hostname": name, "topology.kubernetes.io/zone": `zone-${i % 3}` };
  const status = { capacity, allocatable: capacity, conditions, images };
  await api("POST", "/api/v1/nodes", { metadata: { name, labels }, status });
  const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
  const spec = () => ({
    holderIdentity: name,
    leaseDurationSeconds: 40,
    renewTime: new Date().toISOString().replace("Z", "000Z"),
  });
  await api("POST", leases, { metadata: { name }, spec: spec() });
  const renew = () => api("PATCH", `${leases}/${name}`, { spec: spec() });
  setTimeout(() => setInterval(renew, 10_000), (i * 10_000) / nodes.length);
}

/** Starts each pod that the scheduler has placed, and removes each that is to be deleted. */
async function playKubelets() {
  const [started, stopped] = [new Set(), new Set()];
  const input = await send("GET", "/api/v1/pods?watch=true");
  for await (const line of createInterface({ input })) {
    const pod = JSON.parse(line).object;
    const { uid, name, deletionTimestamp } = pod.metadata;
    const path = `/api/v1/namespaces/default/pods/${name}`;
    if (deletionTimestamp !== undefined && !stopped.has(uid)) {
      stopped.add(uid);
      void api("DELETE", path, { gracePeriodSeconds: 0 });
    } else if (pod.spec.nodeName !== undefined && !started.has(uid)) {
      started.add(uid);
      void runPod(path, pod, started.size);
    }
  }
}

async function runPod(path, { metadata, spec }, number) {
  const report = (phase, state) => {
    const ready = phase === "Running";
    const conditions = ["Initialized", "ContainersReady", "Ready"].map((type) => ({
      type,
      status: ready || type === "Initialized" ? "True" : "False",
      lastTransitionTime: now(),
    }));
    const containerStatuses = spec.containers.map(({ name, image }) => {
      const ids = { imageID: `${image}@sha256:${digest()}`, containerID: `cri://${digest()}` };
      return { name, image, ready, state, restartCount: 0, ...ids };
    });
    const podIP = `10.244.${number >> 8}.${number & 255}`;
    const status = { phase, conditions, containerStatuses, podIP, startTime: now() };
    return api("PATCH", `${path}/status`, { status });
  };
  await report("Pending", { waiting: { reason: "ContainerCreating" } });
  await api("POST", "/api/v1/namespaces/default/events", {
    metadata: { generateName: `${metadata.name}.` },
    involvedObject: { kind: "Pod", namespace: "default", name: metadata.name, uid: metadata.uid },
    source: { component: "kubelet", host: spec.nodeName },
    reason: "Started",
    message: `Started container ${spec.containers[0].name}`,
  });
  await report("Running", { running: { startedAt: now() } });
  if (spec.restartPolicy !== "Never") return;
  await sleep(2000);
  await report("Succeeded", { terminated: { exitCode: 0, reason: "Completed" } });
}

function podTemplate(name, version) {
  const container = {
    name,
    image: `registry.example/${name}:${version}`,
    ports: [{ name: "http", containerPort: 8080 }],
    env: APPLICATIONS.map((other) => ({ name: `${other.toUpperCase()}_HOST`, value: other })),
    resources: { requests: { cpu: "100m", memory: "256Mi" }, limits: { memory: "512Mi" } },
    readinessProbe: { httpGet: { path: "/ready", port: "http" } },
  };
  const spec = { containers: [container], automountServiceAccountToken: false };
  return { metadata: { labels: { app: name } }, spec };
}

async function deploy(name) {
  const [metadata, selector] = [{ name }, { app: name }];
  await api("POST", "/api/v1/namespaces/default/services", {
    metadata,
    spec: { selector, ports: [{ port: 80, targetPort: "http" }] },
  });
  await api("POST", "/apis/apps/v1/namespaces/default/deployments", {
    metadata,
    spec: { replicas: 12, selector: { matchLabels: selector }, template: podTemplate(name, 1) },
  });
}

function rollOut(name, step) {
  const spec = { template: podTemplate(name, step + 2) };
  return api("PATCH", `/apis/apps/v1/namespaces/default/deployments/${name}`, { spec });
}

/** A batch job with its input in a ConfigMap. The control plane deletes it when it has finished. */
async function runJob(application, step) {
  const metadata = { name: `${application}-batch-${step}` };
  const data = { input: Array.from({ length: 100 * (1 + (step % 5)) }, digest).join("\n") };
  await api("POST", "/api/v1/namespaces/default/configmaps", { metadata, data });
  const template = podTemplate(metadata.name, 1);
  template.spec.restartPolicy = "Never";
  const spec = { completions: 15, parallelism: 5, ttlSecondsAfterFinished: 5, template };
  await api("POST", "/apis/batch/v1/namespaces/default/jobs", { metadata, spec });
}

async function save(firstMetrics, lastMetrics) {
  const [saved, copy] = [join(directory, "snapshot"), join(directory, "copy")];
  etcdctl("snapshot", "save", saved);
  if (flags.raw) {
    writeFileSync(`${flags.out}.snap`, readFileSync(saved));
    writeFileSync(`${flags.out}.metrics`, lastMetrics);
    return;
  }
  // The copy has neither members nor free pages.
  await writePrivateCopy({ from: saved, to: copy });
  // The scheduler signs its events with the machine's name. Their lengths must stay as they are.
  const signature = (name) => `default-scheduler-${name}`;
  const content = readFileSync(copy, "latin1").replaceAll(
    signature(hostname()),
    signature("x".repeat(hostname().length)),
  );
  // A shorter name could be part of any text.
  const names = [hostname(), `${homedir()}/`].filter((name) => name.length > 5);
  const banned = [token, directory, process.cwd(), "-----BEGIN", "/registry/secrets/", ...names];
  const found = banned.find((part) => content.includes(part));
  if (found !== undefined) throw new Error(`the recording holds ${found}, so it is not written`);
  const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 };
  const packed = brotliCompressSync(Buffer.from(content, "latin1"), { params });
  writeFileSync(`${flags.out}.db.br`, packed);
  writeFileSync(`${flags.out}.metrics`, countedBetween(firstMetrics, lastMetrics));
}

/** The lines that a replay reads, without what the counters had before the change log began. */
function countedBetween(firstMetrics, lastMetrics) {
  const wanted =
    /^(grpc_server_(started|msg_received)_total.*etcdserverpb\.(KV|Lease)|etcd_(debugging_)?mvcc_(put|delete|events|watcher)_total)/;
  const samplesOf = (exposition) =>
    exposition
      .split("\n")
      .filter((line) => wanted.test(line))
      .map((line) => line.split(" "));
  const first = new Map(samplesOf(firstMetrics).filter(([name]) => !name.includes("watcher")));
  return samplesOf(lastMetrics)
    .map(([name, value]) => `${name} ${Number(value) - Number(first.get(name) ?? 0)}\n`)
    .join("");
}
