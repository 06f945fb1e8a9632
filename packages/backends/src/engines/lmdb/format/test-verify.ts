import { verifyRoots, verifyTables } from "./verify.ts";

/**
 * Verifies all trees of a data file without pausing.
 * @throws BackendError "CORRUPT"
 */
export function verifyDataFile(path: string): void {
  const structure = verifyRoots(path);
  if (structure === undefined) return;
  for (const _ of verifyTables(path, structure));
}
