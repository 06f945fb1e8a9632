import type { Prng } from "@kvorum/base";
import type { Operation } from "../load/operation.js";
import { createObjects, deleteObject, updateObject } from "./object-writes.js";
import type { Kind } from "./population.js";
import type { StoredObjects } from "./stored-objects.js";

/**
 * What changes in a running cluster, in parts of a hundred. Each node renews its lease every ten
 * seconds and tells its status at least every five minutes (the kubelet's defaults); a pod's status
 * changes a few times in its life, and each time there is an event, which goes after an hour. As
 * much is created as is deleted, and a specification is edited now and then.
 */
const CHANGES: readonly (readonly [share: number, change: "create" | "delete" | Kind])[] = [
  [50, "leases"],
  [22, "pods"],
  [4, "nodes"],
  [5, "customResources"],
  [1, "configMaps"],
  [9, "create"],
  [9, "delete"],
];

/** The next change of a cluster, as one transaction of the API server. */
export function nextChange(objects: StoredObjects, prng: Prng): Operation {
  let dice = prng.below(100);
  for (const [share, change] of CHANGES) {
    dice -= share;
    if (dice >= 0) continue;
    if (change === "create") break;
    // Most new objects are pods and events, so those are the ones that are deleted.
    const kind = change === "delete" ? (prng.below(4) === 0 ? "events" : "pods") : change;
    const number = objects.pick(prng, kind);
    if (number < 0) break;
    return change === "delete" ? deleteObject(objects, number) : updateObject(objects, number);
  }
  return createObjects(objects, 0);
}
