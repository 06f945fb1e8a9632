import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { whyNoHistory } from "./released/previous-release.ts";
import { findApiServer } from "./support/api-server.ts";
import { whyNoCertificates } from "./support/cluster-certificates.ts";
import { diskEngines } from "./support/engines.ts";
import { findV2Etcd, isBefore37 } from "./support/etcd-release.ts";
import { whyNoPatroni } from "./support/patroni.ts";
import { powerFileSystems } from "./support/power-disk.ts";
import { findEtcd, findOnPath } from "./support/processes.ts";
import { whyNoPrometheus } from "./support/prometheus.ts";
import { whyNoS3 } from "./support/s3-server.ts";
import { noBrowser } from "./ui/support.ts";

/**
 * Tests skip where the machine lacks what they need. CI installs all that is listed here and sets
 * KVORUM_TEST_STRICT, so that a failed installation fails the run. `npm run release:check` also sets
 * KVORUM_TEST_RELEASE, which also asks for what CI lacks.
 */

function hasToolBesideEtcd(name: string): boolean {
  const etcd = findEtcd();
  return etcd !== undefined && spawnSync(join(dirname(etcd), name), ["version"]).status === 0;
}

function hasEtcd(release: string, path: string | undefined): boolean {
  if (!path) return false;
  const { stdout } = spawnSync(path, ["--version"], { encoding: "utf8" });
  return stdout?.startsWith(`etcd Version: ${release}.`) ?? false;
}

const { KVORUM_TEST_ETCD_35, KVORUM_TEST_ETCD_36, KVORUM_TEST_RELEASE } = process.env;

const PREREQUISITES: Record<string, () => boolean> = {
  "etcd 3.7, which `npm run test:etcd` builds": () => findEtcd() !== undefined && !isBefore37(),
  "etcd 3.6, which `npm run test:etcd` builds": () => hasEtcd("3.6", KVORUM_TEST_ETCD_36),
  "etcd 3.5, which `npm run test:etcd` builds": () => hasEtcd("3.5", KVORUM_TEST_ETCD_35),
  "etcdctl and etcdutl beside that etcd": () => ["etcdctl", "etcdutl"].every(hasToolBesideEtcd),
  "an etcd before 3.6 on PATH, for the v2 API": () => findV2Etcd() !== undefined,
  "RocksDB's library, which `npm test` installs": () => diskEngines().includes("rocksdb"),
  "etcdctl on PATH": () => findOnPath("etcdctl") !== undefined,
  "openssl on PATH": () => whyNoCertificates() === undefined,
  "strace on PATH": () => findOnPath("strace") !== undefined,
  "busybox on PATH": () => findOnPath("busybox") !== undefined,
  "nginx on PATH": () => findOnPath("nginx") !== undefined,
  "Chromium on PATH or in KVORUM_TEST_CHROMIUM": () => noBrowser === undefined,
  "prometheus and promtool on PATH": () => whyNoPrometheus() === undefined,
  "SeaweedFS, as an S3 server": () => whyNoS3() === undefined,
  "kube-apiserver on PATH or in KVORUM_TEST_KUBE_APISERVER": () => findApiServer() !== undefined,
  "mkfs.xfs and mkfs.btrfs on PATH": () => ["mkfs.xfs", "mkfs.btrfs"].every(findOnPath),
  // No installation gives a sandbox loop devices. Without them these tests skip, and say so.
  "a file system to cut the power of, if it has loop devices": () =>
    powerFileSystems().length > 0 || !existsSync("/dev/loop-control"),
  ...(KVORUM_TEST_RELEASE && {
    "root and loop devices, to cut the power of a file system": () => powerFileSystems().length > 0,
    "Patroni and PostgreSQL, as CONTRIBUTING.md says": () => whyNoPatroni() === undefined,
    "the history with the previous release; `git fetch --unshallow` gets it": () =>
      whyNoHistory() === undefined,
  }),
};

test.for(Object.entries(PREREQUISITES))("the machine has %s", ([what, isThere], { skip }) => {
  const found = isThere();
  if (!found && !process.env.KVORUM_TEST_STRICT) {
    console.log(`skipped: the tests that need ${what}`);
    skip();
  }
  expect(found).toBe(true);
});
