import type { StreamCall } from "@kvorum/grpc";
import { expect, test, vi } from "vitest";
import { SnapshotSlots } from "./snapshot-slots.ts";

test("a download beyond the slots is refused, unless another has stalled", async () => {
  let nowMs = 0;
  const slots = new SnapshotSlots(1, { nowMs: () => nowMs });
  const first = { fail: vi.fn(), onCancel: vi.fn() };
  let onWait = (_isWaiting: boolean) => {};
  void slots.run(first as unknown as StreamCall, (report) => {
    onWait = report;
    return new Promise(() => {});
  });
  const another = () => slots.run({} as StreamCall, async () => {});

  nowMs = 60_000;
  await expect(another()).rejects.toThrow("allows 1 at once");
  onWait(true);
  nowMs += 4_999;
  await expect(another()).rejects.toThrow("allows 1 at once");
  nowMs += 1;
  await another();
  expect(first.fail).toHaveBeenCalledWith(8, expect.stringContaining("was not read"));
  expect(first.onCancel).toHaveBeenCalledOnce();
  // The finished one has freed its slot.
  await another();
});
