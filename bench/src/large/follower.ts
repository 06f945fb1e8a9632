import { createPrng } from "@kvorum/base";
import { BenchError } from "../bench-error.js";
import { type LoadResult, resultOf, sumOfErrors } from "../load/load-result.js";
import { SLICE_MS } from "../load/session.js";
import { Tally } from "../load/tally.js";
import { nextChange } from "../objects/cluster-life.js";
import { checkObjects } from "./check-objects.js";
import { runObjectLoad } from "./object-load.js";
import type { Phase, PhaseContext } from "./phase.js";

/**
 * Changes made after the fill, so that the leader no longer has the whole log: by default both etcd
 * and Kvorum take a snapshot every 10,000 entries and keep the 5,000 before it.
 */
const CHANGES = 16_000;
/**
 * Changes a second while the follower catches up. Without any, etcd 3.7.1 may never serve: a
 * snapshot doesn't advance the applied index that it checks before refusing a request as "too many
 * requests", and it refuses even its own first request.
 */
const RATE_PER_SECOND = 50;

/** A follower that lost everything gets the leader's store, and serves again. No phase can follow. */
export const FOLLOWER: Phase = {
  name: "follower",
  title: "a second member that starts with nothing, to its first linearizable answer",
  run: runFollower,
};

async function runFollower({ load, objects, server }: PhaseContext): Promise<LoadResult> {
  if (server === undefined) throw new BenchError("CHECK", "only our own server gets a follower");
  const prng = createPrng(load.seed);
  let left = CHANGES;
  const choose = () => nextChange(objects, prng);
  const changes = await runObjectLoad({ load, choose, goesOn: () => --left > 0 });
  let isBack = false;
  const [{ endpoint, readyMs, cpuMs, copyMs, stop }, meanwhile] = await Promise.all([
    server.addFollower().finally(() => {
      isBack = true;
    }),
    runObjectLoad({
      load: { ...load, ratePerSecond: RATE_PER_SECOND },
      choose,
      goesOn: () => !isBack,
    }),
  ]);
  const wrong = await checkObjects({ ...load, endpoints: [endpoint] }, objects).finally(stop);
  const tally = new Tally(SLICE_MS);
  tally.measure(0, Number.POSITIVE_INFINITY);
  tally.success(0, readyMs);
  const seconds = readyMs / 1000;
  return {
    ...resultOf(tally, { seconds, untilMs: 0, unit: "bytes", count: objects.liveBytes }),
    timeline: [],
    errors: sumOfErrors(changes.errors, meanwhile.errors, wrong),
    figures: { readyMs, cpuMs, copyMs, timesCopy: readyMs / copyMs, dataBytes: objects.liveBytes },
  };
}
