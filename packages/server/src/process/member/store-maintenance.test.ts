import { apiErrorText, etcdserverpb } from "@kvorum/api";
import type { Backend } from "@kvorum/backends";
import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import type { MemberOptions } from "../../boot/member-options.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { openContent } from "../../testing/open-content.ts";
import { StoreMaintenance } from "./store-maintenance.ts";

test("a defragmentation waits for a compaction, and ends at its next step with a stop", async () => {
  const clock = new SimulatedClock();
  const opened = await openContent(clock);
  let steps = 0;
  let nextStep = (): void => {};
  const backend: Pick<Backend, "defragment"> = {
    async defragment(onProgress) {
      for (; steps < 10; steps++) {
        onProgress({ doneBytes: steps, totalBytes: 10 });
        await new Promise<void>((resolve) => {
          nextStep = resolve;
        });
      }
    },
  };
  const quiet = (): void => {};
  const member: Partial<MemberOptions> = {
    clock,
    logger: { debug: quiet, info: quiet, warn: quiet, error: quiet, fatal: quiet },
  };
  const maintenance = new StoreMaintenance({
    member: member as MemberOptions,
    opened: { ...opened, backend: { ...opened.backend, ...backend } },
    snapDirectory: "/snap",
  });
  let endCompaction = (): void => {};
  const compaction = new Promise<void>((resolve) => {
    endCompaction = resolve;
  });
  vi.spyOn(opened.store, "compactionsDone").mockReturnValue(compaction);
  const defragmentation = maintenance.defragment();
  await clock.run(100);
  expect(maintenance.defragmentProgress).toBeUndefined();
  endCompaction();
  await clock.run(0);
  nextStep();
  await Promise.resolve();
  expect(maintenance.isDefragmenting).toBe(true);
  expect(maintenance.defragmentProgress).toEqual({ doneBytes: 1, totalBytes: 10 });
  maintenance.stop();
  nextStep();
  await expect(defragmentation).rejects.toThrow(apiErrorText("stopped"));
  expect(steps).toBe(2);
  expect(maintenance.isDefragmenting).toBe(false);
  expect(maintenance.defragmentProgress).toBeUndefined();
});

test("requests during a defragmentation share the next one, also if it fails", async () => {
  const clock = new SimulatedClock();
  const opened = await openContent(clock);
  const runs: { resolve(): void; reject(error: Error): void }[] = [];
  const defragment = () => new Promise<void>((resolve, reject) => runs.push({ resolve, reject }));
  const metrics = { histograms: { backendDefrag: { observe: vi.fn() } } };
  const maintenance = new StoreMaintenance({
    member: { clock, logger: recordingLogger(), metrics } as unknown as MemberOptions,
    opened: { ...opened, backend: { ...opened.backend, defragment } },
    snapDirectory: "/snap",
  });
  const [first, ...later] = [1, 2, 3].map(() => maintenance.defragment());
  await clock.run(0);
  expect(runs).toHaveLength(1);
  runs[0]!.reject(new Error("no room"));
  await expect(first).rejects.toThrow("no room");
  await clock.run(0);
  expect(maintenance.isDefragmenting).toBe(true);
  runs[1]!.resolve();
  await Promise.all(later);
  expect([runs.length, maintenance.isDefragmenting]).toEqual([2, false]);
});

test("a defragmentation may hurry in an unused store, and under NOSPACE", async () => {
  const clock = new SimulatedClock();
  const opened = await openContent(clock);
  const defragment = vi.fn<Backend["defragment"]>(() => new Promise(() => {}));
  void new StoreMaintenance({
    member: { clock, logger: recordingLogger() } as unknown as MemberOptions,
    opened: { ...opened, backend: { ...opened.backend, defragment } },
    snapDirectory: "/snap",
  }).defragment();
  await clock.run(0);
  const maySkipPauses = defragment.mock.calls[0]![1]!;
  const request = () => (opened.store.counters as { ranges: number }).ranges++;
  expect(maySkipPauses()).toBe(true);
  request();
  expect([maySkipPauses(), maySkipPauses()]).toEqual([false, false]);
  await clock.run(1_000);
  expect(maySkipPauses()).toBe(true);
  request();
  opened.alarms.activate({ memberID: 1n, alarm: etcdserverpb.AlarmType.NOSPACE });
  expect(maySkipPauses()).toBe(true);
});
