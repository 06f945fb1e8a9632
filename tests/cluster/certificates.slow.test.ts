import { readFileSync } from "node:fs";
import { connect } from "node:tls";
import { createPrng } from "@kvorum/base";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import { describe, expect, test } from "vitest";
import { eventually, kvorumOn, TestCluster } from "../support/cluster.ts";
import {
  type Certificates,
  channelOf,
  makeCertificate,
  makeCertificates,
  tlsArgs,
  unverifiedChannel,
  whyNoCertificates,
} from "../support/cluster-certificates.ts";
import { RecordedLoad, sleep } from "../support/cluster-load.ts";
import type { ClusterMember, Program } from "../support/cluster-member.ts";
import { whyNotMixed } from "../support/etcd-release.ts";
import { checkLinearizability } from "../support/linearizability.ts";
import { findEtcd } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";

/** Clusters of real processes whose certificates change, expire, or are their own. */

const seed = testSeed();
/** Where the faults have a real etcd, these tests of Kvorum's certificates have the default engine. */
const engines = (process.env.KVORUM_FAULT_BACKENDS ?? "lmdb,leveldb,sqlite")
  .split(",")
  .map((engine) => (engine === "etcd" ? "lmdb" : engine));
const PROGRESS_WITHIN_MS = 60_000;
/** How long a certificate is valid at first, and at most; `beforeExpiry` says why. */
const LIFE_MS = 6_000;
const LIFE_MS_MAX = 100_000;
const TEST_MS_MAX = 300_000;
/** A member has started and probed the others by then. */
const REFUSED_WITHIN_MS = 90_000;
/** No member without a quorum serves, however long it is asked. */
const REFUSAL_MS = 4_000;

interface Run {
  readonly cluster: TestCluster;
  readonly load: RecordedLoad;
  readonly progress: () => Promise<void>;
  /** For the test's own connections; it stays valid. */
  readonly own: Certificates;
  /** Replaces the certificate of the members. */
  readonly replace: (name: string, validUntil?: Date) => Promise<void>;
}

/** A cluster under load that demands certificates everywhere; what it did is checked after `body`. */
async function underLoad(body: (run: Run) => Promise<void>): Promise<void> {
  const directory = scratchDirectory("certificates");
  const certificates = makeCertificates(directory);
  const own = makeCertificate(directory, "test", { suffix: "-test" });
  const cluster = await TestCluster.start({
    programs: engines.map(kvorumOn),
    scheme: "https",
    channel: channelOf(own),
    args: tlsArgs(certificates),
  });
  const load = new RecordedLoad({ cluster, prng: createPrng(seed), prefix: "tls/" });
  const progress = () => load.progress(20, PROGRESS_WITHIN_MS);
  const replace = async (name: string, validUntil?: Date) => {
    makeCertificate(directory, name, validUntil === undefined ? {} : { validUntil });
    for (const { spec } of cluster.running()) {
      expect(await commonNameAt(spec.clientPort, own)).toBe(name);
      expect(await commonNameAt(spec.peerPort, own)).toBe(name);
    }
  };
  try {
    await progress();
    await body({ cluster, load, progress, own, replace });
    await progress();
    await load.finish();
    await cluster.equalHash();
  } catch (cause) {
    const logs = cluster.members.map(({ name, log }) => `${name}:\n${log.slice(-3_000)}`);
    throw new Error(`seed ${seed}\n${logs.join("\n")}`, { cause });
  } finally {
    load.abandon();
    await cluster.stop("SIGKILL");
  }
  expect(checkLinearizability(load.history)).toMatchObject({ isLinearizable: true });
}

/**
 * Gives the members a certificate that expires soon and does something with it. If that takes longer,
 * as on a busy machine, all is done again with one that is valid for twice as long.
 * @returns when it expires
 */
async function beforeExpiry(
  { cluster, replace }: Run,
  use: (leftMs: number) => Promise<void>,
): Promise<Date> {
  for (let lifeMs = LIFE_MS; ; lifeMs *= 2) {
    // Certificates count whole seconds.
    const expires = new Date(Math.ceil((Date.now() + lifeMs) / 1000) * 1000);
    const leftMs = () => expires.getTime() - Date.now();
    let failure: unknown;
    try {
      await replace("short", expires);
      await use(leftMs());
    } catch (error) {
      failure = error;
    }
    if (leftMs() > 0) {
      if (failure !== undefined) throw failure;
      return expires;
    }
    if (lifeMs > LIFE_MS_MAX) throw new Error(`not done within ${lifeMs} ms`, { cause: failure });
    await eventually("members with a valid certificate", REFUSED_WITHIN_MS, async () => {
      await replace("valid");
      return true;
    });
    await Promise.all(cluster.running().map((member) => member.serving()));
  }
}

const needsOpenssl = testUnless(whyNoCertificates());

describe(`a certificate (seed ${seed})`, () => {
  needsOpenssl(
    "that expires is replaced in time, under load and without a restart",
    () =>
      underLoad(async (run) => {
        const { cluster, progress, replace } = run;
        const restarted = await cluster.follower();
        const expires = await beforeExpiry(run, async (leftMs) => {
          // One that starts anew dials and is dialed with the new one, by those that still run.
          await restarted.stop("SIGKILL");
          restarted.launch();
          await restarted.serving(leftMs);
          await replace("next");
        });
        await sleepUntil(expires);
        await progress();
        const leader = await cluster.leader();
        await leader.stop("SIGKILL");
        await progress();
        leader.launch();
        await leader.serving();
        await cluster.leader();
      }),
    TEST_MS_MAX,
  );

  needsOpenssl(
    "that expires is replaced too late",
    () =>
      underLoad(async (run) => {
        const { cluster, load, progress, own, replace } = run;
        await sleepUntil(await beforeExpiry(run, async () => {}));
        for (const { spec } of cluster.running()) {
          await expect(commonNameAt(spec.clientPort, own)).rejects.toThrow("has expired");
        }
        // The connections that stand go on.
        await progress();
        const follower = await cluster.follower();
        await follower.stop("SIGKILL");
        follower.launch();
        await untilRefused(follower);
        await progress();
        // One of the other two is lost: there is no quorum, and nothing is acknowledged any more.
        const other = cluster.running().find((member) => member !== follower)!;
        await other.stop("SIGKILL");
        await sleep(REFUSAL_MS / 2);
        const { acknowledged } = load;
        other.launch();
        await untilRefused(other);
        expect(load.acknowledged).toBe(acknowledged);
        await replace("late");
        await Promise.all(cluster.members.map((member) => member.serving()));
        await cluster.leader();
      }),
    TEST_MS_MAX,
  );
});

test(
  "members with certificates of their own making form a cluster, and know each other after restarts",
  () => {
    const noEtcd = whyNotMixed();
    if (noEtcd !== undefined) console.log(`skipped: etcd among these members: ${noEtcd}`);
    // While this one is down, the two members of Kvorum have only each other.
    const second: Program = noEtcd ? kvorumOn("leveldb") : { kind: "etcd", path: findEtcd()! };
    return formAndRestart([kvorumOn("lmdb"), second, kvorumOn("sqlite")]);
  },
  TEST_MS_MAX,
);

async function formAndRestart(programs: readonly Program[]): Promise<void> {
  const cluster = await TestCluster.start({
    programs,
    scheme: "https",
    channel: unverifiedChannel(),
    args: ["--auto-tls", "--peer-auto-tls"],
  });
  const load = new RecordedLoad({ cluster, prng: createPrng(seed), prefix: "auto/" });
  try {
    await load.progress(20, PROGRESS_WITHIN_MS);
    for (const member of cluster.members) {
      const certificates = ["client", "peer"].map(
        (endpoint) => `${member.spec.dataDir}/fixtures/${endpoint}/cert.pem`,
      );
      const before = certificates.map((path) => readFileSync(path, "utf8"));
      await member.stop("SIGKILL");
      await load.progress(20, PROGRESS_WITHIN_MS);
      member.launch();
      await member.serving();
      await cluster.leader();
      expect(certificates.map((path) => readFileSync(path, "utf8"))).toEqual(before);
    }
    await load.finish();
    await cluster.equalHash();
  } finally {
    load.abandon();
    await cluster.stop("SIGKILL");
  }
  expect(checkLinearizability(load.history)).toMatchObject({ isLinearizable: true });
}

/** It runs, finds the certificates expired, and goes on without serving anyone. */
async function untilRefused(member: ClusterMember): Promise<void> {
  await eventually(`refusal in the log of ${member.name}`, REFUSED_WITHIN_MS, async () =>
    member.log.includes("certificate has expired") ? true : undefined,
  );
  await expect(member.serving(REFUSAL_MS)).rejects.toThrow("does not serve");
  expect(member.isRunning).toBe(true);
}

async function sleepUntil(date: Date): Promise<void> {
  // A certificate is valid in the second that it ends with.
  await sleep(Math.max(0, date.getTime() - Date.now()) + 1_500);
}

/** The common name of the certificate that a listener shows. @throws Error when it is refused */
function commonNameAt(port: number, { ca, cert, key }: Certificates): Promise<string> {
  const options = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
  return new Promise((resolve, reject) => {
    const socket = connect({ ...options, port, host: "127.0.0.1" }, () => {
      resolve(String(socket.getPeerCertificate().subject.CN));
      socket.destroy();
    });
    socket.once("error", reject);
  });
}
