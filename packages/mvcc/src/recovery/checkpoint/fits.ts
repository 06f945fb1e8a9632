import type { RecordStore } from "../../buffer/record-store.js";
import { lossError } from "../../error.js";
import { emptyRevision } from "../../key-index/found-revision.js";
import type { TreeIndex } from "../../key-index/tree-index.js";
import { KeyValueReader } from "../../record/key-value.js";

/**
 * Whether the engine holds these keys where the index says, as of each revision. False if the
 * engine's files were replaced by those of another history.
 * @throws MvccError "LOST" if most are there and the others are missing. Dropping the checkpoint
 * would then hide the loss.
 */
export function fits(
  records: Pick<RecordStore, "engineRecord">,
  index: TreeIndex,
  keys: readonly string[],
  revisions: readonly number[],
): boolean {
  const found = emptyRevision();
  const reader = new KeyValueReader();
  const missing: number[] = [];
  let present = 0;
  for (const revision of revisions) {
    for (const key of keys) {
      if (!index.find(key, revision, found)) continue;
      const record = records.engineRecord(found.main, found.sub);
      if (record === undefined) missing.push(found.main);
      else if (reader.read(record).keyText() === key) present++;
      else return false;
    }
  }
  if (missing.length === 0) return true;
  if (present <= missing.length) return false;
  throw lossError(`the engine has lost a record of revision ${missing[0]}`);
}
