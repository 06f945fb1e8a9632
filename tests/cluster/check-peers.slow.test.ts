// What `kvorumctl check cluster` learns from the members' self-checks, over real connections.
import { writeFileSync } from "node:fs";
import { reservePort } from "@kvorum/base/testing";
import type { EmbeddedServer, EmbedOptions } from "@kvorum/server";
import { expect, test } from "vitest";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import {
  fileOf,
  type Issued,
  issue,
  issueCa,
} from "../../packages/server/src/shared/tls/testing/issue.ts";
import { EmbeddedCluster } from "../support/embedded-cluster.ts";
import { ctlAt } from "../support/on-call.ts";

const WAIT = "--wait=90s";
const QUICK = { "strict-reconfig-check": false };

useSmallSegments();

/** Starts a member with a client listener. */
async function start(cluster: EmbeddedCluster, i: number, options: EmbedOptions) {
  const listenClientUrl = `http://127.0.0.1:${await reservePort()}`;
  return cluster.start(i, { ...options, listenClientUrl });
}

async function check({ endpoints }: EmbeddedServer, ...words: string[]) {
  const { code, out, err } = await ctlAt(...endpoints).text([
    "check",
    "cluster",
    "-wjson",
    ...words,
  ]);
  expect(out, err).not.toBe("");
  const report = JSON.parse(out);
  expect(code).toBe(report.sound ? 0 : 1);
  return report;
}

const metricsOf = async ({ endpoints }: EmbeddedServer) =>
  (await fetch(`http://${endpoints[0]}/metrics`)).text();

test("the check waits for all listed members, and for the update of one that has moved", async () => {
  const cluster = await EmbeddedCluster.reserve(4);
  const options = { join: cluster.urls.slice(0, 3), flags: QUICK };
  const starts = [0, 1, 2].map((i) => start(cluster, i, options));
  const first = await starts[0]!;
  expect(await check(first, WAIT)).toMatchObject({ sound: true, voters: 3 });
  expect(await check(first, "--voters=4")).toMatchObject({
    problems: ["--voters asks for 4 voters, and the cluster has 3"],
  });

  await (await starts[2]!).stop();
  await start(cluster, 2, { ...options, flags: { "listen-peer-urls": cluster.urls[3]! } });
  const { problems, may_fail } = await check(first);
  expect(may_fail).toBe(0);
  expect(problems).toContainEqual(expect.stringContaining("m0 can't reach the voter m2"));
  const update = /"kvorumctl (member update \w+ --peer-urls \S+)"/.exec(problems.join())![1]!;
  expect(update).toContain(cluster.urls[3]);
  expect(cluster.logs[2]).toContain(update);
  expect(await ctlAt(...first.endpoints).text(update.split(" "))).toMatchObject({ code: 0 });
  expect(await check(first, WAIT, "--voters=3")).toMatchObject({ sound: true, may_fail: 1 });
});

test("two clusters that meet say so, and keep serving", async () => {
  const cluster = await EmbeddedCluster.reserve(3);
  const flags = { "initial-cluster": cluster.initialCluster() };
  const real = await Promise.all([0, 1].map((i) => start(cluster, i, { flags, join: undefined })));
  await real[1]!.stop();
  await start(cluster, 1, { join: cluster.urls });
  const alone = { "initial-advertise-peer-urls": cluster.urls[2]! };
  const stranger = await start(cluster, 2, { flags: alone });

  await expect.poll(() => cluster.logs[2]).toContain("a member of another cluster calls this one");
  await expect.poll(() => cluster.logs[1]).toContain("another cluster responds at a URL of --join");
  expect(await metricsOf(stranger)).toContain("\nkvorum_other_clusters 1\n");
  expect((await check(stranger)).problems).toContainEqual(
    expect.stringMatching(`m2 was called by a member of another cluster, .* ${cluster.urls[0]}`),
  );
  expect((await check(real[0]!)).problems).toContainEqual(
    expect.stringMatching(`m1 found a member of another cluster, .* ${cluster.urls[2]}`),
  );
  await stranger.client.kv.put("key", "value");
});

test("an expiring CA is announced, and is replaced without a restart", async () => {
  const old = await issueCa({ subject: "CN=old", days: [-100, 1] });
  const next = await issueCa({ subject: "CN=next" });
  const caFile = fileOf(old.cert);
  const pairs = [0, 1].map(() => ({ cert: fileOf(old.cert), key: fileOf(old.key) }));
  const renew = async (i: number, by: Issued) => {
    const { cert, key } = await issue({ by });
    writeFileSync(pairs[i]!.cert, cert);
    writeFileSync(pairs[i]!.key, key);
  };
  const cluster = await EmbeddedCluster.reserve(2, "https");
  const [first] = await Promise.all(
    pairs.map(async ({ cert, key }, i) => {
      await renew(i, old);
      const tls = { "peer-cert-file": cert, "peer-key-file": key, "peer-trusted-ca-file": caFile };
      return start(cluster, i, { flags: { ...tls, "initial-cluster": cluster.initialCluster() } });
    }),
  );
  expect(await check(first!, WAIT)).toMatchObject({
    sound: true,
    warnings: ["m0", "m1"].map((name) => expect.stringContaining(`"CN=old" of ${name} expires`)),
  });
  expect(cluster.logs[0]).toContain("a certificate expires soon");
  const labels = 'flag="peer-trusted-ca-file",position="1",subject="CN=old"';
  expect(await metricsOf(first!)).toContain(
    `kvorum_certificate_not_after_timestamp_seconds{${labels}} ${old.parsed.notAfter.getTime() / 1000}\n`,
  );

  // The members' connections stay open, but the check makes new ones.
  await renew(0, next);
  expect((await check(first!)).problems).toContainEqual(expect.stringContaining("m1 can't reach"));
  writeFileSync(caFile, Buffer.concat([old.cert, next.cert]));
  expect(await check(first!, WAIT)).toMatchObject({ sound: true });
  await renew(1, next);
  writeFileSync(caFile, next.cert);
  expect(await check(first!, WAIT)).toMatchObject({ sound: true, warnings: [] });
});
