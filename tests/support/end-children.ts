import { removeScratch } from "@kvorum/base/testing";
import { afterAll, vi } from "vitest";
import { endChildren } from "./children.ts";

// A suite whose `beforeAll` fails has no handle of what it had started until then.
afterAll(async () => {
  // The next file may run in this process.
  vi.useRealTimers();
  vi.restoreAllMocks();
  await endChildren();
  removeScratch();
});
