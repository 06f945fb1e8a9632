import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { turns } from "../testing/manual-backend.js";
import { openStore } from "../testing/open-store.js";
import { putOf } from "../testing/requests.js";
import { checkRecords } from "./check-records.js";
import { limits } from "./limits.js";

// SQLite's journal grows while views follow each other, and each view takes longer with it.
test("the check leaves an engine without a view most of the time, however slow that is", async () => {
  const opened = await openStore();
  const { store, buffered: records } = opened;
  for (let i = 0; i <= limits.checkBatches; i++) store.put(putOf("a", "v".repeat(2 ** 20)));
  await records.flush();
  const clock = new SimulatedClock();
  const startsMs: number[] = [];
  vi.spyOn(records, "engineView").mockImplementation(() => {
    startsMs.push(clock.nowMs());
    clock.advance(1_000);
    return opened.backend.view();
  });
  let isDone = false;
  const options = { records, clock, upTo: store.currentRevision, isStopped: () => false };
  const checked = checkRecords(options).finally(() => {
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
