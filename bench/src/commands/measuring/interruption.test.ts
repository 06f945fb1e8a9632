import { nodeClock } from "@kvorum/base/node";
import { expect, it, onTestFinished, vi } from "vitest";
import { catchInterruption } from "./interruption.ts";

it("takes a signal that is passed on for the same, and a later one for the second", () => {
  const exit = vi.spyOn(process, "exit").mockImplementation(() => undefined as never);
  const now = vi.spyOn(nodeClock, "nowMs").mockReturnValue(10_000);
  const interruption = catchInterruption();
  onTestFinished(() => {
    interruption.release();
    vi.restoreAllMocks();
  });
  process.emit("SIGINT");
  process.emit("SIGINT");
  expect([interruption.isInterrupted(), exit.mock.calls]).toEqual([true, []]);
  now.mockReturnValue(11_000);
  process.emit("SIGINT");
  expect(exit).toHaveBeenCalledWith(130);
});
