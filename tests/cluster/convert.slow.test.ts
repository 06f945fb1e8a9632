import { createPrng } from "@kvorum/base";
import { expect, onTestFinished, test } from "vitest";
import { idOf, kvorumOn, TestCluster } from "../support/cluster.ts";
import { RecordedLoad } from "../support/cluster-load.ts";
import { checkLinearizability } from "../support/linearizability.ts";

test("restarts move three members under writes to another engine, and lose nothing", async () => {
  const lmdb = kvorumOn("lmdb");
  const cluster = await TestCluster.start({ programs: [lmdb, lmdb, lmdb] });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const ids = await Promise.all(cluster.members.map(idOf));
  const load = new RecordedLoad({ cluster, prng: createPrng(1), prefix: "k/", pauseMs: 500 });
  onTestFinished(() => load.abandon());
  for (const [i, member] of cluster.members.entries()) {
    await load.progress(30, 60_000);
    await member.stop(i === 1 ? "SIGKILL" : "SIGTERM");
    Object.assign(member.spec, { program: kvorumOn("leveldb") });
    member.launch();
    await member.serving();
    expect(member.log).toContain("converting the store to another engine");
  }
  await load.progress(30, 60_000);
  await load.finish();
  expect(checkLinearizability(load.history)).toMatchObject({ isLinearizable: true });
  await cluster.equalHash();
  expect(await Promise.all(cluster.members.map(idOf))).toEqual(ids);
}, 240_000);
