import { type LoadResult, sumOfErrors, timedResult } from "../load/load-result.ts";
import { ownServer } from "../workloads/workload.ts";
import { checkObjects } from "./check-objects.ts";
import { changesOf, forCalls, runObjectLoad } from "./object-load.ts";
import type { Phase, PhaseContext } from "./phase.ts";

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

async function runFollower(context: PhaseContext): Promise<LoadResult> {
  const [{ objects }, server] = [context, ownServer(context)];
  const { load, choose } = changesOf(context, 0);
  const changes = await runObjectLoad({ load, choose, goesOn: forCalls(CHANGES) });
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
  return timedResult([readyMs], {
    unit: "bytes",
    count: objects.liveBytes,
    errors: sumOfErrors(changes.errors, meanwhile.errors, wrong),
    figures: { readyMs, cpuMs, copyMs, timesCopy: readyMs / copyMs, dataBytes: objects.liveBytes },
  });
}
