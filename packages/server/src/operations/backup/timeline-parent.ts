// Where in the archive an automatic restore took the cluster's first state. The store records it,
// so that it reaches whichever member uploads the backup.
import { isTimelineEnd, type TimelineEnd } from "@kvorum/backup";
import { type ClusterId, hexId, utf8, utf8Text } from "@kvorum/base";
import type { Get } from "../../data-dir/stores/position.ts";

/** In the bucket "meta": JSON of a `TimelineEnd`, with the id of the restored cluster. */
const PARENT_KEY = utf8("backupParent");

export function parentPut(parent: TimelineEnd, clusterId: ClusterId) {
  const value = utf8(JSON.stringify({ clusterId: hexId(clusterId), parent }));
  return { bucket: "meta", key: PARENT_KEY, value } as const;
}

/** Snapshots carry the record into other clusters, such as a drill's, which have no parent. */
export function readParent(get: Get, clusterId: ClusterId): TimelineEnd | undefined {
  const value = get("meta", PARENT_KEY);
  if (value === undefined) return undefined;
  const record = JSON.parse(utf8Text(value)) as Record<string, unknown>;
  const { parent } = record;
  return record.clusterId === hexId(clusterId) && isTimelineEnd(parent) ? parent : undefined;
}
