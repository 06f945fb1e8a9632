import type { Prng } from "@kvorum/base";
import type { Operation } from "../load/operation.js";
import { createObjects, deleteObject, updateObject } from "./object-writes.js";
import type { StoredObjects } from "./stored-objects.js";

/** One change in so many is a creation, and another one a deletion, so the store keeps its size. */
const CHANGES_PER_CREATION = 10;

/**
 * The next change of a cluster, as one transaction of the API server. Updates go to each kind of
 * object as often as in the recording.
 */
export function nextChange(objects: StoredObjects, prng: Prng): Operation {
  const dice = prng.below(CHANGES_PER_CREATION);
  if (dice === 0) return createObjects(objects, 0);
  const isDeletion = dice === 1;
  const number = isDeletion
    ? objects.pickAny(prng)
    : objects.pick(prng, objects.population.updated);
  if (number < 0) return createObjects(objects, 0);
  return isDeletion ? deleteObject(objects, number) : updateObject(objects, number);
}
