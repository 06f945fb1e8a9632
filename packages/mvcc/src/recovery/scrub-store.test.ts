import { type Clock, SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { turns } from "../testing/manual-backend.ts";
import { openStore } from "../testing/open-store.ts";
import { putOf } from "../testing/requests.ts";
import { limits } from "./checkpoint/limits.ts";
import { pacedScan } from "./scrub-store.ts";

// SQLite's journal grows while views follow each other, and each view takes longer with it.
test("a paced scan leaves an engine without a view most of the time, however slow that is", async () => {
  const opened = await openStore();
  const { store, buffered: records } = opened;
  for (let i = 0; i <= limits.viewBatches; i++) store.put(putOf("a", "v".repeat(2 ** 20)));
  await records.flush();
  const clock = new SimulatedClock();
  const startsMs: number[] = [];
  vi.spyOn(records, "engineView").mockImplementation(() => {
    startsMs.push(clock.nowMs());
    clock.advance(1_000);
    return opened.backend.view();
  });
  let isDone = false;
  const options = { records, clock, from: 0, upTo: store.currentRevision, pauseFactor: () => 9 };
  const read = async () => {
    for await (const _ of pacedScan({ ...options, isStopped: () => false }));
  };
  const checked = read().finally(() => {
    isDone = true;
  });
  while (!isDone) {
    await turns(200);
    clock.advance(limits.pauseMsMax);
  }
  await checked;
  expect(startsMs).toHaveLength(2);
  expect(startsMs[1]! - startsMs[0]!).toBeGreaterThanOrEqual(10_000);
  await opened.close();
});

/** The pauses of a scan of 8 MiB with a tenth of a core, each with the views open meanwhile. */
async function pausesUnderLimit(factor: number) {
  const opened = await openStore();
  const { store, buffered: records } = opened;
  for (let i = 0; i < 8; i++) store.put(putOf("a", "v".repeat(2 ** 20)));
  await records.flush();
  let [nowMs, usedMs, views] = [0, 0, 0];
  vi.spyOn(records, "engineView").mockImplementation(async () => {
    const view = await opened.backend.view();
    views++;
    return { scan: view.scan.bind(view), close: () => view.close().finally(() => views--) };
  });
  const pauses: string[] = [];
  const clock = {
    nowMs: () => nowMs,
    cpuUse: () => ({ usedMs, coresMax: 0.1 }),
    after(delayMs: number, callback: () => void) {
      pauses.push(`${Math.round(delayMs)} ms, ${views} open`);
      nowMs += delayMs;
      queueMicrotask(callback);
    },
  } as Clock;
  const pace = { pauseFactor: () => factor, isStopped: () => false };
  for await (const _ of pacedScan({ records, clock, from: 0, upTo: 100, ...pace })) usedMs += 10;
  await opened.close();
  return pauses;
}

test("under a CPU limit it rests between batches, soon without a view, and never for a stop", async () => {
  const pauses = await pausesUnderLimit(9);
  expect(pauses.slice(0, 3)).toEqual(["100 ms, 1 open", "100 ms, 1 open", "200 ms, 0 open"]);
  expect(await pausesUnderLimit(0)).toEqual([]);
});
