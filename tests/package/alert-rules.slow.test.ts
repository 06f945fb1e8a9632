// packaging/prometheus-rules.yaml under promtool, on made-up series.

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import {
  alertQueries,
  dashboardQueries,
  RULES_FILE,
  whyNoPrometheus,
} from "../support/prometheus.ts";
import { allMetrics } from "../support/reference/metrics-page.ts";
import { testUnless } from "../support/skip.ts";

/** A series with its values, one a minute, on a member in trouble and on a sound one. */
type Input = readonly [series: string, troubled: string, sound: string];

const steady = (value: number) => `${value}x30`;
const rising = (step: number) => `0+${step}x30`;
const [ZERO, ONE, ABSENT] = [steady(0), steady(1), "_x30"];
/** Lasts from minute 19 to 20, when the alerts are read. */
const briefly = (value: number, usual = 0) => `${usual}x18 ${value}x1`;
const peer = (labels: string) => `kvorum_peer_info{Remote="b",${labels}}`;
const active = 'etcd_network_active_peers{Local="a",Remote="b"}';
const unary = (code: string, method = "Put") =>
  `grpc_server_handled_total{grpc_type="unary",grpc_service="any",grpc_method="${method}",grpc_code="${code}"}`;
const certificate = (end: string) =>
  `kvorum_certificate_${end}_timestamp_seconds{flag="cert-file",position="1",subject="CN=a"}`;
const syncs = (le: string) => `etcd_disk_wal_fsync_duration_seconds_bucket{le="${le}"}`;

type Case = readonly [alert: string, ...inputs: Input[]];

const CASES: readonly Case[] = [
  ["KvorumMemberDown", ["up", "1x9 0x20", briefly(0, 1)]],
  [
    "KvorumPeerUnreachable",
    [peer('peer_name="b",peer_role="voter"'), ONE, ONE],
    [active, ZERO, briefly(0, 1)],
  ],
  [
    "KvorumJoinUnfinished",
    [peer('peer_name="b",peer_role="learner"'), ONE, "_x10 1x20"],
    [active, ONE, ONE],
  ],
  ["KvorumJoinUnfinished", [peer('peer_role="voter"'), ONE, "_x10 1x20"]],
  ["KvorumNoLeader", ["etcd_server_has_leader", ZERO, "1x19 0"]],
  ["KvorumLeaderChangesOften", ["etcd_server_leader_changes_seen_total", rising(1), "0x14 0+1x5"]],
  ["KvorumMemberRestartsOften", ["process_start_time_seconds", rising(60), "0x14 900x15"]],
  [
    "KvorumStoreNearQuota",
    ["etcd_mvcc_db_total_size_in_bytes", steady(90), steady(80)],
    ["etcd_server_quota_backend_bytes", steady(100), steady(100)],
  ],
  [
    "KvorumStoreNearQuota",
    ["etcd_mvcc_db_total_size_in_bytes", steady(90), steady(90)],
    ["etcd_server_quota_backend_bytes", steady(100), steady(-1)],
  ],
  [
    "KvorumAlarm",
    ['etcd_debugging_server_alarms{alarm_type="NOSPACE",server_id="a"}', ONE, "1x9 0x20"],
  ],
  [
    "KvorumPrefixNearLimit",
    ['kvorum_limit_used{prefix="/a/",limit="bytes"}', steady(90), steady(80)],
    ['kvorum_limit{prefix="/a/",limit="bytes"}', steady(100), steady(100)],
    ['kvorum_limit_used{client="*",limit="writes-per-second"}', steady(100), steady(100)],
    ['kvorum_limit{client="*",limit="writes-per-second"}', steady(100), steady(100)],
  ],
  ["KvorumLimitsFileInvalid", ["kvorum_limits_file_valid", ZERO, ONE]],
  ["KvorumStoreCorrupt", ["kvorum_store_corrupt", ONE, ZERO]],
  ["KvorumStoreRepaired", ["kvorum_last_repair_timestamp_seconds", steady(60), steady(-3_600)]],
  ["KvorumPeerOfOtherHistory", ["kvorum_peers_of_other_history", ONE, ZERO]],
  ["KvorumOtherCluster", ["kvorum_other_clusters", ONE, ZERO]],
  // A week is left of a year. The sound certificate lives for an hour, and has ten minutes left.
  [
    "KvorumCertificateExpires",
    [certificate("not_before"), steady(-30_900_000), steady(-1_800)],
    [certificate("not_after"), steady(600_000), steady(1_800)],
  ],
  // Both begin in the year 1. One has 89 days left, and the sound one 91.
  [
    "KvorumCertificateExpires",
    [certificate("not_before"), steady(-62_135_596_800), steady(-62_135_596_800)],
    [certificate("not_after"), steady(89 * 86_400), steady(91 * 86_400)],
  ],
  // It has expired. The sound one was renewed in minute 10.
  [
    "KvorumCertificateExpires",
    [certificate("not_before"), steady(-3_600), "-3600x9 600x20"],
    [certificate("not_after"), steady(60), "60x9 4200x20"],
  ],
  ["KvorumPeerDiverged", ["kvorum_peers_diverged", ONE, ZERO]],
  ["KvorumOverloaded", ["etcd_server_proposals_pending", steady(2_000), briefly(2_000)]],
  ...["DeadlineExceeded", "Canceled", "Unavailable"].map(
    (code): Case => [
      "KvorumCallsTimeOut",
      [unary(code), rising(10), rising(1)],
      [unary("OK"), rising(90), rising(99)],
      [unary(code, "Lock"), ZERO, rising(50)],
      [unary(code, "Campaign"), ZERO, rising(50)],
      [unary("OK", "Lock"), rising(500), ZERO],
    ],
  ),
  [
    "KvorumClientMemoryLow",
    ['kvorum_memory_budget_used_bytes{budget="leases"}', steady(45), steady(35)],
    ['kvorum_memory_budget_bytes{budget="leases"}', steady(60), steady(60)],
    ['kvorum_memory_budget_used_bytes{budget="calls"}', steady(40), steady(40)],
    ['kvorum_memory_budget_bytes{budget="calls"}', steady(55), steady(65)],
    ['kvorum_memory_budget_used_bytes{budget="value_cache"}', steady(100), steady(100)],
    ['kvorum_memory_budget_bytes{budget="value_cache"}', steady(100), steady(100)],
  ],
  [
    "KvorumClientMemoryLow",
    ['kvorum_memory_budget_used_bytes{budget="requests"}', steady(87), briefly(87)],
    ['kvorum_memory_budget_bytes{budget="requests"}', steady(100), steady(100)],
  ],
  [
    "KvorumFileDescriptorsLow",
    ["process_open_fds", steady(800), steady(600)],
    ["process_max_fds", steady(1_024), steady(1_024)],
  ],
  [
    "KvorumSlowDisk",
    [syncs("0.256"), rising(50), rising(100)],
    [syncs("1.024"), rising(100), rising(100)],
    [syncs("+Inf"), rising(100), rising(100)],
  ],
  ["KvorumBackupBehind", ["kvorum_backup_lag_seconds", steady(90), steady(12)]],
  ["KvorumBackupBehind", ['kvorum_backup_last_error_info{error="full"}', ONE, ABSENT]],
  [
    "KvorumBackupBehind",
    ["kvorum_backup_active", ONE, ONE],
    ["kvorum_backup_lag_seconds", "0x9 stale", "0x17 stale _ 0x10"],
  ],
  [
    "KvorumAuditLinesDropped",
    ['kvorum_audit_lines_total{result="dropped"}', rising(1), ZERO],
    ['kvorum_audit_lines_total{result="written"}', rising(1), rising(1)],
  ],
];

/**
 * Three targets have the same job and instance: a member in trouble, a sound member of another
 * cluster, and another program with the same trouble. Only the first may raise an alert.
 */
function testOf([alert, ...inputs]: Case) {
  const at = (namespace: string, series: string, values: string) => {
    const [name, labels = ""] = series.split(/[{}]/);
    return { series: `${name}{job="j",instance="i",namespace="${namespace}",${labels}}`, values };
  };
  // The series of a member end when it goes down.
  const infoValues = alert === "KvorumMemberDown" ? "1x9 stale" : ONE;
  const firing = `{alertname="${alert}",raft_cluster="1",namespace="troubled"}`;
  return {
    name: alert,
    interval: "1m",
    input_series: [
      ...(alert === "KvorumMemberDown"
        ? []
        : ["troubled", "sound"].map((name) => at(name, "up", ONE))),
      at("troubled", 'kvorum_cluster_info{raft_cluster="1"}', infoValues),
      at("sound", 'kvorum_cluster_info{raft_cluster="2"}', ONE),
      ...inputs.flatMap(([series, troubled, sound]) => [
        at("troubled", series, troubled),
        at("sound", series, sound),
        at("other", series, troubled),
      ]),
    ],
    promql_expr_test: [
      {
        expr: 'count by (alertname, raft_cluster, namespace) (ALERTS{alertstate="firing"})',
        eval_time: "20m",
        exp_samples: [{ labels: firing, value: 1 }],
      },
    ],
  };
}

/** Values for three hours, one a minute. Changes are at minute 150, and alerts are read at 170. */
const [ALWAYS, UNTIL, FROM] = ["1x180", "1x149 stale", "_x150 1x30"];
const DOWN = "1x149 0x30";

type Target = Readonly<Record<string, string>>;

const info = (id: string) => `kvorum_cluster_info{raft_cluster="${id}"}`;
const member = (id: string, values = ALWAYS): Target => ({ up: values, [info(id)]: values });
const noSpace = (id: string) =>
  `etcd_debugging_server_alarms{alarm_type="NOSPACE",server_id="${id}"}`;
const alarmed = {
  ...member("1"),
  [noSpace("a")]: FROM,
  [noSpace("b")]: FROM,
  [noSpace("c")]: FROM,
};
const waiting = { up: ALWAYS, kvorum_serving: "0x180" };
const gaps = (values: string) => ({ ...member("1"), kvorum_backup_gaps_total: values });
const restoredAt = (seconds: number) => ({
  ...member("1"),
  kvorum_backup_restore_timestamp_seconds: `${seconds}x180`,
});

/** What happens to some targets, and every alert that then fires, with its cluster id. */
// biome-ignore format: a table reads best as rows.
const SCENARIOS: readonly (readonly [name: string, targets: Target[], ...alerts: string[]])[] = [
  ["members wait to join", [waiting], "KvorumNotServing"],
  ["a member that waited goes down", [{ up: DOWN, kvorum_serving: "0x149 stale" }], "KvorumMemberDown"],
  ["a member waits after its disk was lost", [{ ...waiting, [info("1")]: UNTIL }], "KvorumNotServing"],
  ["a restored member waits for its clock", [{ ...waiting, ...member("1"), etcd_server_has_leader: ALWAYS }], "KvorumNotServing 1"],
  ["a member starts without a quorum", [{ ...waiting, ...member("1"), etcd_server_has_leader: "0x180" }], "KvorumNoLeader 1"],
  ["a new learner catches up", [{ ...waiting, ...member("1"), etcd_server_is_learner: ALWAYS }]],
  ["no member has ever been scraped", [{ up: "0x180" }], "KvorumClusterNotScraped"],
  ["all targets vanish", [member("1", UNTIL), member("1", UNTIL)], "KvorumClusterNotScraped 1"],
  ["one of two clusters vanishes", [member("1", UNTIL), member("2")], "KvorumClusterNotScraped 1"],
  ["a member gets another address", [member("1", UNTIL), member("1", FROM)]],
  ["a cluster is restored at other addresses", [member("1", UNTIL), member("2", FROM)]],
  ["a cluster is restored on fewer machines", [member("1", UNTIL), { up: ALWAYS, [info("1")]: UNTIL, [info("2")]: FROM }]],
  ["a member goes down after a restore", [{ up: DOWN, [info("2")]: "1x99 stale", [info("1")]: "_x100 1x49 stale" }], "KvorumMemberDown 1"],
  ["three members each know three alarms", [alarmed, alarmed, alarmed], "KvorumAlarm 1"],
  ["the backup gets a gap", [gaps("0x149 1x30")], "KvorumBackupGap 1"],
  ["it has one at the first scrape", [gaps(FROM)], "KvorumBackupGap 1"],
  ["it gets another at a restart", [{ ...gaps(ALWAYS), process_start_time_seconds: "0x149 9000x30" }], "KvorumBackupGap 1"],
  ["another cluster owns the archive", [{ ...member("1"), kvorum_backup_owner: "1x149 0x30" }], "KvorumBackupNotOwner 1"],
  ["two members were just restored", [restoredAt(9_000), restoredAt(9_000)], "KvorumRestoredFromBackup 1"],
  ["a member was restored long ago", [restoredAt(60)]],
  ["its gap is old", [gaps(ALWAYS)]],
  ["its gap is old, and some scrapes failed", [gaps("1x99 stale _x19 1x60")]],
];

function testOfScenario([name, targets, ...alerts]: (typeof SCENARIOS)[number]) {
  const inputs = targets.flatMap((target, i) =>
    Object.entries(target).map(([series, values]) => {
      const [metric, labels = ""] = series.split(/[{}]/);
      return { series: `${metric}{job="j",instance="${i}",${labels}}`, values };
    }),
  );
  const samples = alerts.map((alert) => {
    const [alertname, id] = alert.split(" ");
    return { labels: `{alertname="${alertname}",${id ? `raft_cluster="${id}"` : ""}}`, value: 1 };
  });
  const expr = 'count by (alertname, raft_cluster) (ALERTS{alertstate="firing"})';
  return {
    name,
    interval: "1m",
    input_series: inputs,
    promql_expr_test: [{ expr, eval_time: "170m", exp_samples: samples }],
  };
}

function promtool(...args: string[]): void {
  const { status, stdout, stderr } = spawnSync("promtool", args, { encoding: "utf8" });
  expect(status, stdout + stderr).toBe(0);
}

testUnless(whyNoPrometheus())("each alert fires for a member in trouble, and for no other", () => {
  const inScenarios = SCENARIOS.flatMap(([, , ...alerts]) => alerts.map((a) => a.split(" ")[0]));
  expect(new Set([...CASES.map(([alert]) => alert), ...inScenarios])).toEqual(
    new Set(alertQueries().map(({ name }) => name)),
  );
  promtool("check", "rules", RULES_FILE);
  const file = join(scratchDirectory("rules"), "tests.yaml");
  for (const run of [
    { evaluation_interval: "1m", tests: CASES.map(testOf) },
    { evaluation_interval: "5m", tests: SCENARIOS.map(testOfScenario) },
  ]) {
    writeFileSync(file, stringify({ rule_files: [RULES_FILE], ...run }));
    promtool("test", "rules", file);
  }
});

test("the rules and the dashboard name no job, and only metrics that a member has", async () => {
  const known = new Set((await allMetrics()).map(({ name }) => name));
  const text = [...alertQueries(), ...dashboardQueries()].map(({ expr }) => expr).join("\n");
  expect(text).not.toMatch(/\bjob\b/);
  const names = text.match(/\b(kvorum|etcd|grpc_server|nodejs|process)_\w+/g)!;
  expect(names.filter((name) => !known.has(name.replace(/_bucket$/, "")))).toEqual([]);
});
