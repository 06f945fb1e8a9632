import type { FoundRevision } from "../found-revision.js";
import { KeyValueReader } from "../key-value.js";
import type { RecordStore } from "../record-store.js";
import type { TreeIndex } from "../tree-index.js";

/**
 * Whether the engine holds these keys where the index says, as of a revision. It fails when somebody
 * has put the engine's files of another time or member beside the checkpoint.
 */
export function fits(
  records: RecordStore,
  index: TreeIndex,
  keys: readonly string[],
  revision: number,
): boolean {
  const found: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };
  const reader = new KeyValueReader();
  return keys.every((key) => {
    if (!index.find(key, revision, found)) return true;
    const record = records.engineRecord(found.main, found.sub);
    return record !== undefined && reader.read(record).keyText() === key;
  });
}
