// What a restore at a start has restored. The store records it, so that it reaches every member.
import { isRestore, type ProvenEnd, type Restore } from "@kvorum/backup";
import { type ClusterId, hexId, utf8, utf8Text } from "@kvorum/base";
import type { Get } from "../../data-dir/stores/position.ts";

export interface RestoreRecord extends Restore {
  /** Where the cluster continues the timeline. */
  readonly end: ProvenEnd;
}

/** In the bucket "meta": JSON of a `RestoreRecord`, with the id of the restored cluster. */
const RESTORE_KEY = utf8("backupRestore");

export function restorePut(record: RestoreRecord, clusterId: ClusterId) {
  const value = utf8(JSON.stringify({ ...record, clusterId: hexId(clusterId) }));
  return { bucket: "meta", key: RESTORE_KEY, value } as const;
}

/** Snapshots carry the record into other clusters, such as a drill's, for which it doesn't count. */
export function readRestore(get: Get, clusterId: ClusterId): RestoreRecord | undefined {
  const value = get("meta", RESTORE_KEY);
  if (value === undefined) return undefined;
  const record = JSON.parse(utf8Text(value)) as RestoreRecord & { readonly clusterId: string };
  return record.clusterId === hexId(clusterId) && isRestore(record) ? record : undefined;
}
