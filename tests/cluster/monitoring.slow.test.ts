// The packaged rules and dashboard, in a real Prometheus that scrapes two clusters as one job.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { reservePort, scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import { fileOf, issue } from "../../packages/server/src/shared/tls/testing/issue.ts";
import { idOf, kvorumOn, TestCluster } from "../support/cluster.ts";
import { limitsFile } from "../support/limits-file.ts";
import { ctlAt } from "../support/on-call.ts";
import { launchKvorum } from "../support/processes.ts";
import {
  alertQueries,
  dashboardQueries,
  type Prometheus,
  type Query,
  startPrometheus,
  whyNoPrometheus,
} from "../support/prometheus.ts";
import { maintenance } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";

const PATIENT = { timeout: 90_000, interval: 500 };
/** These find nothing without a repair, a restore or an outage, even without their thresholds. */
const NEED_TROUBLE = [
  "KvorumStoreRepaired",
  "KvorumRestoredFromBackup",
  "KvorumPeerUnreachable",
  "KvorumNotServing",
  "KvorumClusterNotScraped",
];

async function start(engines: readonly string[], args: readonly string[]): Promise<TestCluster> {
  const cluster = await TestCluster.create({ programs: engines.map(kvorumOn) });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const limits = `--limits-file=${limitsFile("prefixes: { /a/: { keys: 1 } }").path}`;
  for (const { spec } of cluster.members) {
    Object.assign(spec, { args: [...args, limits, `--audit-log=${spec.dataDir}.audit`] });
  }
  await cluster.launchAll();
  return cluster;
}

async function namesWithoutSeries(prometheus: Prometheus, queries: readonly Query[]) {
  const results = await Promise.all(queries.map(({ expr }) => prometheus.query(expr)));
  return queries.filter((_, i) => results[i]!.length === 0).map(({ name }) => name);
}

testUnless(whyNoPrometheus())(
  "every query finds its series, and those of one cluster alone",
  async () => {
    const archive = `file://${join(scratchDirectory("backup"), "archive")}`;
    const flags = [`--backup-url=${archive}`, "--strict-reconfig-check=false"];
    const { cert, key, keys } = await issue();
    const certFile = fileOf(cert);
    const tls = [
      `--listen-metrics-urls=https://127.0.0.1:${await reservePort()}`,
      `--cert-file=${certFile}`,
      `--key-file=${fileOf(key)}`,
    ];
    const [ours, other] = await Promise.all([
      start(["lmdb", "leveldb"], flags),
      start(["sqlite"], tls),
    ]);
    const targets = [...ours.members, ...other.members].map(({ endpoint }) => endpoint);
    const labels = { cluster: "site", name: "store", role: "database" };
    const prometheus = await startPrometheus({
      job_name: "anything",
      static_configs: [{ targets, labels }],
    });
    onTestFinished(() => prometheus.stop());
    const [first, second] = [ours.at(0), ours.at(1)];
    const ctl = ctlAt(first.endpoint);
    const cluster: string = (await ctl.json("check", "cluster", "--wait=90s", "--hex")).cluster_id;
    const alerts = async (selector = "") => {
      const found = await prometheus.query(`count by (alertname) (ALERTS{${selector}})`);
      return found.map(({ metric }) => metric.alertname).sort();
    };

    const panels = dashboardQueries().map(({ name, expr }) => ({
      name,
      expr: expr.replaceAll("$cluster", cluster).replaceAll("$__rate_interval", "1m"),
    }));
    await expect
      .poll(async () => {
        await ctl.text(["put", "k", "v"]);
        await ctl.text(["get", "k", "--rev=1000000"]);
        return namesWithoutSeries(prometheus, panels);
      }, PATIENT)
      .toEqual([]);
    await expect.poll(() => prometheus.query("kvorum_cluster_info"), PATIENT).toHaveLength(3);
    for (const { name, expr } of panels) {
      const instances = (await prometheus.query(expr)).map(({ metric }) => metric.instance);
      expect(instances, name).not.toContain(other.at(0).endpoint);
      expect(expr, name).toContain(cluster);
    }
    await expect.poll(() => alerts(), PATIENT).toEqual([]);

    const peerUrl = `http://127.0.0.1:${await reservePort()}`;
    await ctl.json("member", "add", "late", "--learner", `--peer-urls=${peerUrl}`);
    await first.rpc.call(maintenance.alarm, { action: 1, memberID: await idOf(first), alarm: 1 });
    await expect.poll(() => alerts(), PATIENT).toEqual(["KvorumAlarm", "KvorumJoinUnfinished"]);
    expect(await prometheus.query('ALERTS{alertname="KvorumAlarm"}')).toHaveLength(1);

    // Without its threshold, a rule returns all that its metrics, labels and joins find.
    const unconditional = alertQueries()
      .filter(({ name }) => !NEED_TROUBLE.includes(name))
      .map(({ name, expr }) => ({ name, expr: expr.replace(/ (>|<|==) [\d.]+/g, " != -1") }));
    await expect.poll(() => namesWithoutSeries(prometheus, unconditional), PATIENT).toEqual([]);

    second.signal("SIGSTOP");
    await expect
      .poll(() => alerts(`raft_cluster="${cluster}"`), PATIENT)
      .toEqual(
        expect.arrayContaining(["KvorumMemberDown", "KvorumNoLeader", "KvorumPeerUnreachable"]),
      );
    await expect.poll(() => alerts(`raft_cluster!="${cluster}"`), PATIENT).toEqual([]);

    writeFileSync(certFile, (await issue({ keys, days: [-100, 1] })).cert);
    await expect
      .poll(() => alerts(`raft_cluster!="${cluster}"`), PATIENT)
      .toEqual(["KvorumCertificateExpires"]);
  },
  400_000,
);

testUnless(whyNoPrometheus())(
  "a member that waits to join raises an alert, and so does a cluster whose targets have gone",
  async () => {
    const [metrics, peer, absent] = [await reservePort(), await reservePort(), await reservePort()];
    const url = (port: number) => `http://127.0.0.1:${port}`;
    const args = [
      `--listen-metrics-urls=${url(metrics)}`,
      `--listen-peer-urls=${url(peer)}`,
      `--initial-advertise-peer-urls=${url(peer)}`,
      `--join=${url(peer)},${url(absent)}`,
    ];
    const [waiting, cluster] = await Promise.all([
      launchKvorum("lmdb", { args }),
      start(["lmdb"], []),
    ]);
    onTestFinished(() => waiting.stop("SIGKILL"));
    const file = join(scratchDirectory("targets"), "targets.json");
    const discover = (...targets: string[]) => writeFileSync(file, JSON.stringify([{ targets }]));
    discover(cluster.at(0).endpoint);
    const prometheus = await startPrometheus({
      job_name: "anything",
      file_sd_configs: [{ files: [file] }],
    });
    onTestFinished(() => prometheus.stop());
    const alerts = async () =>
      (await prometheus.query("ALERTS")).map(({ metric }) => metric.alertname).sort();
    await expect.poll(() => prometheus.query("kvorum_serving == 1"), PATIENT).toHaveLength(1);
    await expect.poll(alerts, PATIENT).toEqual([]);

    discover(cluster.at(0).endpoint, `127.0.0.1:${metrics}`);
    await expect.poll(alerts, PATIENT).toEqual(["KvorumNotServing"]);
    discover();
    await expect.poll(alerts, PATIENT).toEqual(["KvorumClusterNotScraped"]);
  },
  400_000,
);
