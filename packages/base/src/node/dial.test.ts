import dns from "node:dns";
import { expect, onTestFinished, test, vi } from "vitest";
import { sharedLookup } from "./dial.ts";
import { useIoThreads } from "./io/io-threads.ts";

test("beside an embedded member, a lookup that hangs gets the last answer, and only that", () => {
  vi.useFakeTimers();
  const lookup = vi.spyOn(dns, "lookup").mockImplementation(() => {});
  const release = useIoThreads();
  onTestFinished(() => {
    release();
    lookup.mockRestore();
    vi.useRealTimers();
  });
  const answers: unknown[] = [];
  const ask = () => sharedLookup("peer.test", {}, (_error, address) => answers.push(address));
  const answer = (address: string) =>
    (lookup.mock.lastCall!.at(-1) as (...result: unknown[]) => void)(null, address, 4);
  for (const [address, delayMs] of [
    ["first", 9_000],
    ["soon", 1],
    ["late", 9_000],
    ["", 9_000],
  ] as const) {
    ask();
    vi.advanceTimersByTime(delayMs);
    answer(address);
  }
  expect(answers).toEqual(["first", "soon", "soon", "late"]);
});
