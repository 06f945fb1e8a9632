import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type Backend,
  createMemoryEngine,
  MemoryDisk,
  type Op,
  type OpenOptions,
  type ScanBatch,
} from "@kvorum/backends";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, it } from "vitest";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { measureEngine } from "./measure-engine.ts";
import type { StepResult } from "./step.ts";
import { ENGINE_STEPS } from "./steps.ts";

/** Replaces methods of a correct store. It is called at each opening, counting from 1. */
type Change = (
  backend: Backend,
  context: { readonly opening: number; readonly directory: string },
) => Partial<Backend> | Promise<Partial<Backend>>;

async function measure(change: Change, { persistent = true, entropy = 1, isSteady = false } = {}) {
  const directory = scratchDirectory("engines");
  const memory = createMemoryEngine(persistent ? { disk: new MemoryDisk() } : {});
  let opening = 0;
  const open = async ({ directory }: OpenOptions): Promise<Backend> => {
    const backend = await memory.open({ directory });
    return {
      capabilities: backend.capabilities,
      get: backend.get.bind(backend),
      commit: backend.commit.bind(backend),
      view: backend.view.bind(backend),
      stat: backend.stat.bind(backend),
      defragment: backend.defragment.bind(backend),
      close: backend.close.bind(backend),
      ...(await change(backend, { opening: ++opening, directory })),
    };
  };
  const results = new Map<string, StepResult>();
  const task = {
    ...DEFAULT_LOAD,
    seconds: 0,
    directory,
    keyCount: 100,
    valueBytes: 64,
    entropy,
    ...(isSteady && { only: "steady" }),
  };
  await measureEngine({ ...memory, open }, task, async (name, run) => {
    // These two wait for background work, and have tests of their own.
    if (isSteady || !["steady", "get-cold"].includes(name)) results.set(name, await run());
  });
  return results;
}

const key = (revision: number): Buffer =>
  Buffer.from(`${revision.toString(16).padStart(16, "0")}5f${"00".repeat(8)}`, "hex");

const commits =
  (change: (ops: readonly Op[]) => readonly Op[]): Change =>
  (backend) => ({ commit: (ops) => backend.commit(change(ops)) });

const scans =
  (change: (records: readonly Uint8Array[], part: keyof ScanBatch) => Uint8Array[]): Change =>
  (backend) => ({
    async view() {
      const view = await backend.view();
      return {
        close: () => view.close(),
        async *scan(bucket, range) {
          for await (const { keys, values } of view.scan(bucket, range)) {
            yield { keys: change(keys, "keys"), values: change(values, "values") };
          }
        },
      };
    },
  });

const remove = (backend: Backend, revision: number): Promise<void> =>
  backend.commit([{ bucket: "key", key: key(revision), value: undefined }]);

it.each<[string, Change, string]>([
  ["get finds nothing", () => ({ get: () => undefined }), "get returned nothing"],
  [
    "get returns a neighbour's value",
    (backend) => ({
      get: (bucket, asked) => backend.get(bucket, key(7).equals(asked) ? key(8) : asked),
    }),
    `get returned a wrong value for the key ${key(7).toString("hex")}`,
  ],
  ["commit does nothing", commits(() => []), "for a key of the last commit"],
  [
    "commit drops one of many records",
    commits((ops) => ops.filter((op) => !key(31).equals(op.key))),
    `get returned nothing for the key ${key(31).toString("hex")}`,
  ],
  [
    "commit ignores deletions",
    commits((ops) => ops.filter(({ value }) => value !== undefined)),
    "get returned a deleted value",
  ],
  ["scan ends early", scans((all) => all.slice(0, -1)), "scan returned nothing"],
  ["scan skips a record", scans((all) => all.toSpliced(3, 1)), "scan returned the key"],
  ["scan runs backwards", scans((all) => all.toReversed()), "scan returned the key"],
  ["scan repeats its last record", scans((all) => [...all, all.at(-1)!]), "the end of the range"],
  [
    "scan cuts values short",
    scans((all, part) => all.map((bytes) => (part === "values" ? bytes.subarray(0, -1) : bytes))),
    "scan returned a wrong value",
  ],
  [
    "store loses a record when it is reopened",
    async (backend, { opening }) => {
      if (opening === 2) await remove(backend, 5);
      return {};
    },
    `instead of ${key(5).toString("hex")}`,
  ],
  [
    "defragmentation loses a record",
    (backend) => ({ defragment: () => remove(backend, 0) }),
    key(0).toString("hex"),
  ],
])("rejects an engine whose %s", async (_, change, message) => {
  await expect(measure(change, { entropy: 0 })).rejects.toMatchObject({
    code: "CHECK",
    message: expect.stringContaining(message),
  });
});

it("counts what it committed and deleted, without the warm-up", async () => {
  let deletions = 0;
  const results = await measure(
    commits((ops) => {
      deletions += ops.filter(({ value }) => value === undefined).length;
      return ops;
    }),
  );
  expect([...results.keys()]).toEqual(ENGINE_STEPS.slice(0, -2).map(({ name }) => name));
  expect(results.get("commit-many")).toMatchObject({ unit: "records", count: 80 });
  expect(results.get("commit-one")).toMatchObject({ unit: "records", count: 99 });
  expect(results.get("delete")).toMatchObject({ unit: "records", count: deletions });
  expect(deletions / 216).toBeCloseTo(0.75, 1);
});

it("takes the size that an engine reports if its directory holds less", async () => {
  const results = await measure(() => ({ stat: () => ({ sizeBytes: 5e6, sizeInUseBytes: 1 }) }));
  expect(results.get("reopen")).toMatchObject({ storeBytes: 5e6 });
  expect(results.get("defragment")).toMatchObject({ storeBytes: 5e6 });
});

it("takes the size of the directory if the engine reports less", async () => {
  const results = await measure((_, { directory }) => {
    writeFileSync(join(directory, "data"), randomBytes(2 ** 20));
    return { stat: () => ({ sizeBytes: 1, sizeInUseBytes: 1 }) };
  });
  expect(results.get("reopen")!.storeBytes).toBeGreaterThanOrEqual(2 ** 20);
});

it("neither reopens a volatile engine nor gives it a size on disk", async () => {
  const results = await measure(() => ({}), { persistent: false });
  expect(results.has("reopen")).toBe(false);
  expect(results.get("defragment")).not.toHaveProperty("storeBytes");
});

describe("the steady state", () => {
  const steady = async (change: Change) =>
    (await measure(change, { isSteady: true })).get("steady")!;

  it("turns the store over four times, and deletes each replaced revision once", async () => {
    const live = new Set<string>();
    let deletions = 0;
    const result = await steady(
      commits((ops) => {
        for (const { key, value } of ops.filter(({ bucket }) => bucket === "key")) {
          if (value !== undefined) live.add(Buffer.from(key).toString("hex"));
          else if (live.delete(Buffer.from(key).toString("hex"))) deletions++;
        }
        return ops;
      }),
    );
    expect([result.count, deletions, live.size]).toEqual([400, 400, 100]);
    expect(result.timeline!.at(-1)).toMatchObject({
      atMs: Math.round(result.ms),
      ratePerSecond: 0,
    });
  });

  it("rejects an engine that ignores its deletions", async () => {
    const keeping = commits((ops) => ops.filter(({ value }) => value !== undefined));
    await expect(steady(keeping)).rejects.toThrow("get returned a deleted value");
  });

  it("waits for work that an engine leaves for later, and counts its CPU time", async () => {
    const [JOBS, JOB_US] = [30, 5000];
    let left = JOBS;
    const leftAtClose: number[] = [];
    const work = (): void => {
      for (const before = process.cpuUsage(); cpuUs(process.cpuUsage(before)) < JOB_US;);
      if (--left > 0) nodeClock.after(10, work);
    };
    const result = await steady((backend) => ({
      commit(ops) {
        // The work begins with the last overwrite.
        if (ops.some((op) => op.value && key(499).equals(op.key))) nodeClock.after(10, work);
        return backend.commit(ops);
      },
      close() {
        leftAtClose.push(left);
        return backend.close();
      },
    }));
    expect(leftAtClose[0]).toBe(0);
    expect(result.cpuSeconds).toBeGreaterThan((JOBS * JOB_US) / 1e6);
    expect(result.ms).toBeGreaterThan(result.timeline!.at(-2)!.atMs);
  });

  it("reports the disk at the end and at its peak, against the live records", async () => {
    const liveBytes = 100 * (17 + 16 + 64);
    const result = await steady((backend, { opening }) => ({
      stat: () => ({ ...backend.stat(), sizeBytes: (opening === 1 ? 5 : 2) * liveBytes }),
    }));
    expect(result.figures).toMatchObject({ spaceAmplification: 2, peakSpaceAmplification: 5 });
  });
});

function cpuUs({ user, system }: NodeJS.CpuUsage): number {
  return user + system;
}
