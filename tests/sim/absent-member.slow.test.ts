import { ApiError, etcdserverpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { putOf } from "./cluster/clients.ts";
import type { Machine } from "./cluster/machine.ts";
import { SimulatedCluster } from "./cluster/simulated-cluster.ts";
import { World } from "./cluster/world.ts";

const kv = etcdserverpb.KVDefinition.methods;
const SMALL_BYTES = 400_000;
const VALUE = "v".repeat(SMALL_BYTES / 20);

test.each([
  { mode: "space", writesBefore: 7, restarts: true },
  { mode: "default", writesBefore: 7, restarts: true },
  { mode: "space", writesBefore: 1, restarts: false },
])(
  "the others compact for a small member that is away: %o",
  async ({ mode, writesBefore, restarts }) => {
    const world = new World(1);
    const machine = { diskLatencyMsMax: 1 };
    const options = { size: 3, hasDamage: false, latencyMs: 0.5, machine };
    const cluster = new SimulatedCluster(world, options);
    const [small, ...large] = cluster.machines;
    const start = (each: Machine) =>
      each.start({
        quotaBytes: (each === small ? 1 : 100) * SMALL_BYTES,
        autoCompaction: { mode: "space", isDefault: mode === "default" },
        walSegmentBytes: 1 << 20,
      });
    const overwrite = async (count: number) => {
      await world.run(5_000);
      for (let i = 0; i < count; i++) {
        const put = cluster.call(large[0]!, "KV", kv.put, putOf("key", VALUE));
        expect(await world.finish(put)).not.toBeInstanceOf(ApiError);
      }
      await world.run(3_000);
    };
    cluster.machines.forEach(start);
    await overwrite(writesBefore);
    small!.crash("drop");
    for (const each of restarts ? large : []) {
      each.crash("drop");
      start(each);
    }
    await overwrite(30);
    expect(large[0]!.member!.store.buffered.sizes.heldBytes).toBeLessThan(SMALL_BYTES);
  },
);
