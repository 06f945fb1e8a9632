import { createPrng } from "@kvorum/base";
import { connectAll } from "../load/connect-all.js";
import type { LoadOptions } from "../load/load-options.js";
import { rangeObject } from "../objects/object-reads.js";
import type { StoredObjects } from "../objects/stored-objects.js";
import { RpcClient } from "../workloads/rpc-client.js";
import { runObjectLoad } from "./object-load.js";

/** The keys of all objects. */
export const REGISTRY = { key: Buffer.from("/registry/"), rangeEnd: Buffer.from("/registry0") };
/** Objects that are read, from all over the store. */
const READS = 100;

/** What is wrong with a store that came back: its objects are counted, and some of them compared. */
export async function checkObjects(
  load: LoadOptions,
  objects: StoredObjects,
): Promise<Record<string, number>> {
  const [connection] = await connectAll(load, 1);
  const { count } = await new RpcClient(connection!).range({ ...REGISTRY, countOnly: true });
  connection!.close();
  // A failed call may or may not have created or deleted its object.
  const isWhole = Math.abs(count - objects.live) <= objects.inHand;
  const prng = createPrng(load.seed);
  let left = READS;
  const { errors } = await runObjectLoad({
    load: { ...load, connections: 1 },
    choose: () => rangeObject(objects, Math.max(0, objects.pickAny(prng))),
    goesOn: () => --left > 0,
  });
  return { ...errors, ...(!isWhole && { [`${count} objects are there, not ${objects.live}`]: 1 }) };
}
