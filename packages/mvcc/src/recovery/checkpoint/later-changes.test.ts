import { MemoryFileSystem } from "@kvorum/base";
import { expect, onTestFinished, test, vi } from "vitest";
import { limits } from "../../limits.ts";
import { FakeLeases, type OpenedStore, openStore } from "../../testing/open-store.ts";
import { deleteOf, op, putOf, txnOf } from "../../testing/requests.ts";

const LEASE = 7n;

function leasesWithOne(): FakeLeases {
  const leases = new FakeLeases();
  leases.grant(LEASE);
  return leases;
}

/** Begins a put of "a" that ends only once a flush waits for it. */
function pauseUntilFlush({ store, buffered }: OpenedStore): void {
  vi.spyOn(limits, "writeStepUnits", "get").mockReturnValue(limits.rangeFetchUnits as never);
  vi.spyOn(limits, "writeSliceSteps", "get").mockReturnValue(1 as never);
  onTestFinished(() => void vi.restoreAllMocks());
  const write = store.beginTxn(txnOf([op.put(putOf("a", "2"))]));
  expect(write.runSlice()).toBe(false);
  const flush = buffered.flush.bind(buffered);
  vi.spyOn(buffered, "flush").mockImplementationOnce(() => {
    const flushed = flush();
    write.end();
    return flushed;
  });
}

// The index forgets a key's lease with its next change. A member whose crash takes that change from the
// engine applies it again, and must find the key on the lease if it is the lease's end.
test.each(["put", "deleted"])(
  "a key that is %s while a checkpoint is written keeps its lease until that is durable",
  async (change) => {
    const fs = new MemoryFileSystem();
    const log = vi.fn();
    const checkpoints = { fs, path: "/checkpoint", checkIntervalMs: 1, sinceBytesMin: 1 };
    const first = await openStore({
      leases: leasesWithOne(),
      store: { log, checkpoints },
      buffer: { commitIntervalMs: 1e6 },
    });
    const fileOpen = fs.open.bind(fs);
    vi.spyOn(fs, "open").mockImplementationOnce((path, mode) => {
      if (change === "put") first.store.put(putOf("a", "2"));
      else first.store.deleteRange(deleteOf({ key: "a" }));
      return fileOpen(path, mode);
    });
    first.store.put(putOf("a", "1", { lease: LEASE }));
    await vi.waitUntil(() => String(log.mock.calls).includes("wrote a checkpoint"));
    await first.store.close();
    first.disk.crash();
    const { store, leases, close } = await openStore({
      disk: first.disk,
      leases: leasesWithOne(),
      store: { checkpoints: { ...checkpoints, fs: fs.crash("drop"), checkIntervalMs: 1e6 } },
    });
    const found = { revision: store.currentRevision, leased: [...leases.keys.get(LEASE)!] };
    await close();
    expect([
      { revision: 2, leased: ["a"] },
      { revision: 3, leased: [] },
    ]).toContainEqual(found);
  },
);

test.each(["complete", "paused"])(
  "an engine that is older than such a change, %s, does not use the checkpoint",
  async (change) => {
    const putFirst = putOf("a", "1", { lease: LEASE });
    const older = await openStore({ leases: leasesWithOne() });
    older.store.put(putFirst);
    await older.close();
    const fs = new MemoryFileSystem();
    const log = vi.fn();
    const checkpoints = { fs, path: "/checkpoint", checkIntervalMs: 1, sinceBytesMin: 1 };
    const first = await openStore({ leases: leasesWithOne(), store: { log, checkpoints } });
    const fileOpen = fs.open.bind(fs);
    vi.spyOn(fs, "open").mockImplementationOnce((path, mode) => {
      if (change === "complete") first.store.put(putOf("a", "2"));
      else pauseUntilFlush(first);
      return fileOpen(path, mode);
    });
    const written = new Promise<MemoryFileSystem>((resolve) =>
      log.mockImplementation((text) => text.includes("wrote a") && resolve(fs.crash("keep"))),
    );
    first.store.put(putFirst);
    const kept = { ...checkpoints, fs: await written, checkIntervalMs: 1e6 };
    await first.close();
    const { leases, close } = await openStore({
      disk: older.disk,
      leases: leasesWithOne(),
      store: { checkpoints: kept },
    });
    expect([...leases.keys.get(LEASE)!]).toEqual(["a"]);
    await close();
  },
);
