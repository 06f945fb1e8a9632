import { createPrng } from "@kvorum/base";
import type { LoadOptions } from "../load/load-options.ts";
import { rangeObject } from "../objects/object-reads.ts";
import type { StoredObjects } from "../objects/stored-objects.ts";
import { withClient } from "../workloads/rpc-client.ts";
import { forCalls, runObjectLoad } from "./object-load.ts";

/** The keys of all objects. */
export const REGISTRY = { key: Buffer.from("/registry/"), rangeEnd: Buffer.from("/registry0") };
/** Objects that are read, from all over the store. */
const READS = 100;

/** What is wrong with a store that came back: its objects are counted, and some of them compared. */
export async function checkObjects(
  load: LoadOptions,
  objects: StoredObjects,
): Promise<Record<string, number>> {
  const { count } = await withClient(load, (client) =>
    client.range({ ...REGISTRY, countOnly: true }),
  );
  // A failed call may or may not have created or deleted its object.
  const isWhole = Math.abs(count - objects.live) <= objects.inHand;
  const prng = createPrng(load.seed);
  const { errors } = await runObjectLoad({
    load: { ...load, connections: 1 },
    choose: () => rangeObject(objects, Math.max(0, objects.pickAny(prng))),
    goesOn: forCalls(READS),
  });
  return { ...errors, ...(!isWhole && { [`${count} objects are there, not ${objects.live}`]: 1 }) };
}
