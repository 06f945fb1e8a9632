import { test } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.js";
import { sleep } from "../support/cluster-load.js";
import { PeerNetwork } from "../support/cluster-network.js";
import { writeThrough } from "../support/write-through.js";

/** A stream is dialed at most every 100 ms, so the short pauses break posts, the others streams. */
const PAUSES_MS = [300, 30, 30, 30, 300, 50, 20, 300, 300];

test("no write fails or doubles while the connections between members are reset", async () => {
  const network = new PeerNetwork();
  const lmdb = kvorumOn("lmdb");
  const cluster = await TestCluster.start({ programs: [lmdb, lmdb, lmdb], network });
  try {
    await writeThrough(cluster.members, async () => {
      network.delayMs = 5;
      for (const ms of PAUSES_MS) {
        await sleep(ms);
        network.reset();
      }
      network.delayMs = 0;
    });
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 180_000);
