import { testEngine } from "@kvorum/conformance";
import { expect, onTestFinished, test, vi } from "vitest";

/** Many processes or megabytes each. check-engine.slow.test.ts runs them for shipped engines. */
export const COSTLY = /^a (kill|power cut|trace|store that lacks) |^100 MB|leaks|without space/;

/**
 * The conformance kit with one series of kills, which is quick enough for each change. A built-in
 * engine must also earn no note.
 * @param knownNote matches the only note that this engine may earn
 */
export function testKit(engine: string, knownNote?: RegExp): void {
  testEngine({
    engine,
    test: (name, run) =>
      COSTLY.test(name) ||
      test(name, async (context) => {
        const log = vi.spyOn(console, "log");
        onTestFinished(() => log.mockRestore());
        await Reflect.apply(run, undefined, [context]);
        const notes = log.mock.calls.map(String).filter((line) => line.includes(": note:"));
        expect(notes.filter((note) => !knownNote?.test(note))).toEqual([]);
      }),
  });
}
