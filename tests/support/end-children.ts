import { endChildren, removeScratch } from "@kvorum/base/testing";
import { afterAll, vi } from "vitest";

// A suite whose `beforeAll` fails has no handle of what it had started until then.
afterAll(async () => {
  // The next file may run in this process.
  vi.useRealTimers();
  vi.restoreAllMocks();
  await endChildren();
  removeScratch();
});
