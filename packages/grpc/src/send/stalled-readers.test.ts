import type { Clock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { stalls } from "../limits.ts";
import { StalledReaders } from "./stalled-readers.ts";

test("above the limit, only the responses that are not read are broken off", () => {
  const response = (unreadBytes: number) => ({ unreadBytes, progress: 0, breakOff: vi.fn() });
  const [stalled, reading, idle] = [response(1), response(1), response(0)];
  const timer = { step() {}, clear: vi.fn() };
  const every = (_ms: number, step: () => void) => Object.assign(timer, { step });
  let isFull = true;
  const onChecked = vi.fn();
  const readers = new StalledReaders({
    clock: { every } as unknown as Clock,
    isFull: () => isFull,
    responses: () => [stalled, reading, idle],
    onChecked,
  });
  expect(readers.check()).toBe(true);
  for (let i = 0; i <= stalls.stepsMax; i++) {
    expect(stalled.breakOff).not.toHaveBeenCalled();
    reading.progress++;
    timer.step();
  }
  expect([stalled, reading, idle].map(({ breakOff }) => breakOff.mock.calls.length)).toEqual([
    1, 0, 0,
  ]);

  isFull = false;
  onChecked.mockClear();
  timer.step();
  expect([timer.clear, onChecked].map(({ mock }) => mock.calls.length)).toEqual([1, 1]);
});
