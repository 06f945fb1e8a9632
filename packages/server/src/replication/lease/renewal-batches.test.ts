import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { serverLimits } from "../../shared/limits.ts";
import { RenewalBatches } from "./renewal-batches.ts";

function batching() {
  const clock = new SimulatedClock();
  const sent: { ids: bigint[]; deadlineMs: number; respond: () => void }[] = [];
  const batches = new RenewalBatches({
    clock,
    send: (ids, deadlineMs) =>
      new Promise((resolve) => {
        sent.push({ ids, deadlineMs, respond: () => resolve(ids.map(Number)) });
      }),
  });
  return { clock, sent, batches };
}

test("renewals gather behind a request, and leave with its response or a moment later", async () => {
  const { clock, sent, batches } = batching();
  const first = [batches.renew(1n, 900), batches.renew(2n, 800)];
  await clock.run(1);
  void batches.renew(3n, 900);
  await clock.run(1);
  expect(sent).toMatchObject([{ ids: [1n, 2n], deadlineMs: 900 }]);
  sent[0]!.respond();
  expect(await Promise.all(first)).toEqual([1, 2]);
  await clock.run(1);
  expect(sent).toHaveLength(2);
  for (const id of [4n, 5n]) void batches.renew(id, 900);
  await clock.run(100);
  expect(sent.map(({ ids }) => ids)).toEqual([[1n, 2n], [3n], [4n, 5n]]);
});

test("a request that hangs is sent once more, and the first response counts", async () => {
  const { clock, sent, batches } = batching();
  const renewed = batches.renew(1n, 7_000);
  await clock.run(5_000);
  expect(sent.map(({ ids }) => ids)).toEqual([[1n], [1n]]);
  sent[1]!.respond();
  expect(await renewed).toBe(1);
});

test("the number of requests in flight is bounded", async () => {
  const { clock, sent, batches } = batching();
  const { leaseBatchesMax } = serverLimits;
  for (let id = 0; id < leaseBatchesMax + 3; id++) {
    void batches.renew(BigInt(id), 900);
    await clock.run(10);
  }
  expect(sent).toHaveLength(leaseBatchesMax);
  sent[0]!.respond();
  await clock.run(10);
  expect(sent.slice(leaseBatchesMax).map(({ ids }) => ids.length)).toEqual([3]);
});
