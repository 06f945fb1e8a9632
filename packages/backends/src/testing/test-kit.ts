import { test } from "vitest";
import { testEngine } from "../conformance/test-engine.js";

/** Dozens of processes each. tests/e2e/check-engine.test.ts runs them for the shipped engines. */
export const CRASH_SERIES = /^a (kill|power cut) /;

/** The conformance kit with one series of kills, which is quick enough for each change. */
export function testKit(engine: string): void {
  testEngine({ engine, test: (name, run) => CRASH_SERIES.test(name) || test(name, run) });
}
