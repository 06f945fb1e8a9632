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
const unary = (code: string) =>
  `grpc_server_handled_total{grpc_type="unary",grpc_service="KV",grpc_method="Put",grpc_code="${code}"}`;
const syncs = (le: string) => `etcd_disk_wal_fsync_duration_seconds_bucket{le="${le}"}`;

const CASES: readonly (readonly [alert: string, ...inputs: Input[]])[] = [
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
  ["KvorumStoreCorrupt", ["kvorum_store_corrupt", ONE, ZERO]],
  ["KvorumStoreRepaired", ["kvorum_last_repair_timestamp_seconds", steady(60), steady(-3_600)]],
  ["KvorumPeerOfOtherHistory", ["kvorum_peers_of_other_history", ONE, ZERO]],
  ["KvorumPeerDiverged", ["kvorum_peers_diverged", ONE, ZERO]],
  ["KvorumOverloaded", ["etcd_server_proposals_pending", steady(2_000), briefly(2_000)]],
  [
    "KvorumCallsTimeOut",
    [unary("DeadlineExceeded"), rising(10), rising(1)],
    [unary("OK"), rising(90), rising(99)],
  ],
  [
    "KvorumSlowDisk",
    [syncs("0.256"), rising(50), rising(100)],
    [syncs("1.024"), rising(100), rising(100)],
    [syncs("+Inf"), rising(100), rising(100)],
  ],
  ["KvorumBackupBehind", ["kvorum_backup_lag_seconds", steady(90), steady(12)]],
  ["KvorumBackupBehind", ['kvorum_backup_last_error_info{error="full"}', ONE, ABSENT]],
  ["KvorumBackupGap", ["kvorum_backup_gaps_total", "0x9 1x20", ONE]],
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
function testOf([alert, ...inputs]: (typeof CASES)[number]) {
  const at = (namespace: string, series: string, values: string) => {
    const [name, labels = ""] = series.split(/[{}]/);
    return { series: `${name}{job="j",instance="i",namespace="${namespace}",${labels}}`, values };
  };
  // The series of a member end when it goes down.
  const info = alert === "KvorumMemberDown" ? "1x9 stale" : ONE;
  const firing = `{alertname="${alert}",raft_cluster="1",namespace="troubled"}`;
  return {
    name: alert,
    interval: "1m",
    input_series: [
      at("troubled", 'kvorum_cluster_info{raft_cluster="1"}', info),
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

function promtool(...args: string[]): void {
  const { status, stdout, stderr } = spawnSync("promtool", args, { encoding: "utf8" });
  expect(status, stdout + stderr).toBe(0);
}

testUnless(whyNoPrometheus())("each alert fires for a member in trouble, and for no other", () => {
  expect(new Set(CASES.map(([alert]) => alert))).toEqual(
    new Set(alertQueries().map(({ name }) => name)),
  );
  promtool("check", "rules", RULES_FILE);
  const file = join(scratchDirectory("rules"), "tests.yaml");
  writeFileSync(file, stringify({ rule_files: [RULES_FILE], tests: CASES.map(testOf) }));
  promtool("test", "rules", file);
});

test("the rules and the dashboard name no job, and only metrics that a member has", async () => {
  const known = new Set((await allMetrics()).map(({ name }) => name));
  const text = [...alertQueries(), ...dashboardQueries()].map(({ expr }) => expr).join("\n");
  expect(text).not.toMatch(/\bjob\b/);
  const names = text.match(/\b(kvorum|etcd|grpc_server|nodejs|process)_\w+/g)!;
  expect(names.filter((name) => !known.has(name.replace(/_bucket$/, "")))).toEqual([]);
});
