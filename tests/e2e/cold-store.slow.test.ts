import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Client } from "@kvorum/client";
import { afterEach, expect, test } from "vitest";
import { type ServerProcess, startKvorum } from "../support/processes.ts";

/** A member whose store is not in memory, with a watch as an API server keeps it. */

const KEYS = 4_000;
const AT_A_TIME = 50;
/** A member notices within these that its reads go to the disk. */
const FIRST_KEYS = 200;

let node: ServerProcess | undefined;
let client: Client | undefined;
afterEach(async () => {
  await client?.close();
  await node?.stop("SIGKILL");
});

async function start(dataDir?: string): Promise<{ node: ServerProcess; client: Client }> {
  node = await startKvorum("lmdb", dataDir === undefined ? {} : { dataDir });
  client = new Client({ endpoints: [node.endpoint] });
  return { node, client };
}

/** How often the process has waited for a mapped page, and what it has read from disks. */
function readsOf({ process: { pid } }: ServerProcess): { faults: number; bytes: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ");
  const [, bytes] = /read_bytes: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, "utf8"))!;
  return { faults: Number(fields[9]), bytes: Number(bytes) };
}

function* batchesOf<Item>(items: readonly Item[]): Generator<Item[]> {
  for (let at = 0; at < items.length; at += AT_A_TIME) yield items.slice(at, at + AT_A_TIME);
}

test("the old values of changed keys are not waited for page by page", async ({ skip }) => {
  if (process.platform !== "linux") skip("only Linux is asked to read ahead");
  const old = Array.from({ length: KEYS }, (_, i) => [`k${i}`, randomBytes(9_000)] as const);
  const filling = await start();
  for (const batch of batchesOf(old)) {
    await Promise.all(batch.map(([key, value]) => filling.client.kv.put(key, value)));
  }
  await filling.client.close();
  await filling.node.stop("SIGTERM");

  const { node, client } = await start(filling.node.dataDir);
  const { header } = await client.kv.put("last", "");
  const startRevision = header!.revision + 1;
  const changes = client.watch("k", { prefix: true, prevKv: true, startRevision }).changes();
  const previous = new Map<string, Buffer>();
  // In step with the watch: one that falls behind gets its old values in another way.
  const change = async (pairs: typeof old): Promise<void> => {
    for (const batch of batchesOf(pairs)) {
      await Promise.all(batch.map(([key]) => client.kv.put(key, "new")));
      for (const _ of batch) {
        const { value } = await changes.next();
        previous.set(String(value!.key), value!.previous!.value);
      }
    }
  };
  const engine = join(node.dataDir, "member", "db");
  const file = readdirSync(engine).find((name) => name.endsWith(".mdb"))!;
  execFileSync("dd", [`if=${join(engine, file)}`, "iflag=nocache", "count=0", "status=none"]);
  await change(old.slice(0, FIRST_KEYS));
  const before = readsOf(node);
  await change(old.slice(FIRST_KEYS));
  const after = readsOf(node);

  if (after.bytes === before.bytes) skip(`files in ${node.dataDir} are always in memory`);
  expect(old.filter(([key, value]) => !previous.get(key)?.equals(value))).toHaveLength(0);
  expect(after.faults - before.faults).toBeLessThan(KEYS / 4);
});
