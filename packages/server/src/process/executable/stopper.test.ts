import { afterEach, expect, test, vi } from "vitest";
import type { RunningNode } from "../serve/start-node.ts";
import { Stopper } from "./stopper.ts";

afterEach(() => void vi.useRealTimers());

test("a node that hangs in its stop is eventually ended", async () => {
  vi.useFakeTimers();
  const log = vi.fn();
  const logger = {
    debug: log,
    info: log,
    warn: log,
    error: log,
    fatal: log,
    breakLine: vi.fn(),
    close: vi.fn(),
  };
  const exit = vi.fn();
  const notify = vi.fn(async () => {});
  const stopper = new Stopper({ logger, exit: exit as never, notify, onFault: vi.fn() });
  stopper.serving({ stop: () => new Promise(() => {}) } as unknown as RunningNode);
  const ended = stopper.removed();
  await vi.advanceTimersByTimeAsync(22_000);
  expect(exit).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1_000);
  await ended;
  expect(exit).toHaveBeenCalledExactlyOnceWith(0);
  expect(notify).toHaveBeenCalledWith("STOPPING=1");
  expect(log.mock.lastCall?.[0]).toBe("the node does not stop in time; ending it");
});
