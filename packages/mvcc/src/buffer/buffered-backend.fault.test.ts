import { createMemoryEngine } from "@kvorum/backends";
import { SimulatedClock, utf8 } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { BufferedBackend } from "./buffered-backend.ts";

test("a store that fails amid an entry commits no half of it when its timer runs", async () => {
  const backend = await createMemoryEngine().open({ directory: "/test" });
  const commit = vi.spyOn(backend, "commit");
  const clock = new SimulatedClock();
  const store = new BufferedBackend({ backend, clock, commitIntervalMs: 1, onFault: () => {} });
  store.put("meta", utf8("half"), utf8("1"));
  store.fail(new Error("a record can't be read"));
  await clock.run(10);
  await store.close();
  expect(commit).not.toHaveBeenCalled();
});
