import { expect } from "vitest";
import type { ClusterMember } from "./cluster-member.ts";
import { kv, put, range } from "./rpc.ts";

const KEY = Buffer.from("counted");
const WRITERS = 16;
/** Before a change and after it, at each member. */
const WRITES = 50;

/** Puts one key at each of the members during `change`; its version must count the responses. */
export async function writeThrough(
  members: readonly ClusterMember[],
  change: () => Promise<unknown>,
) {
  const version = async () =>
    (await members[0]!.rpc.call(kv.range, range({ key: KEY }))).kvs[0]?.version ?? 0;
  const before = await version();
  const acknowledged = members.map(() => 0);
  const failures: unknown[] = [];
  let goesOn = true;
  const write = async (at: number) => {
    for (; goesOn; acknowledged[at]!++) await members[at]!.rpc.call(kv.put, put({ key: KEY }));
  };
  const clients = Array.from({ length: WRITERS }, (_, i) =>
    write(i % members.length).catch((error: unknown) => failures.push(error)),
  );
  const read = async () => {
    while (goesOn) await version();
  };
  clients.push(read().catch((error: unknown) => failures.push(error)));
  const progress = () => {
    const goal = Math.max(...acknowledged) + WRITES;
    const isThere = () => failures.length > 0 || Math.min(...acknowledged) > goal;
    return expect.poll(isThere).toBe(true);
  };
  try {
    await progress();
    await change();
    await progress();
  } finally {
    goesOn = false;
    await Promise.all(clients);
  }
  expect(failures).toEqual([]);
  expect((await version()) - before).toBe(acknowledged.reduce((sum, count) => sum + count));
}
