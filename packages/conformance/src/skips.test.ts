import { expect, onTestFinished, test, vi } from "vitest";
import { testEngine } from "./test-engine.ts";

type Run = (this: unknown, context?: unknown) => Promise<void>;

/** The tests of the kit for an engine that keeps no files, by a part of their name. */
function kitTest(part: string): Run {
  const log = vi.spyOn(console, "log").mockImplementation(() => {});
  onTestFinished(() => log.mockRestore());
  const found: Run[] = [];
  testEngine({ engine: "memory", test: (name, run) => name.includes(part) && found.push(run) });
  expect(found).toHaveLength(1);
  return found[0]!;
}

test.each(["a full disk", "a process killed", "event loop"])(
  "the runner is told that '%s' is skipped, and why",
  async (part) => {
    const run = kitTest(part);
    const skip = vi.fn();
    await run({ skip });
    await run.call({ skip });
    const reason = [expect.stringMatching(/^the engine (is not persistent|keeps no files)$/)];
    expect(skip.mock.calls).toEqual([reason, reason]);
  },
);

test("a runner that can't skip gets the reason printed, and no parameter to wait for", async () => {
  const run = kitTest("a full disk");
  expect(run).toHaveLength(0);
  await run();
  expect(console.log).toHaveBeenCalledWith(expect.stringMatching(/skipped .* not persistent$/));
});

test("a test that applies is not skipped", async () => {
  const skip = vi.fn();
  await kitTest("close waits for commits")({ skip });
  expect(skip).not.toHaveBeenCalled();
});
