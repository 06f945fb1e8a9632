import type { View } from "@kvorum/backends";
import { assert, type LogIndex, type Term } from "@kvorum/base";
import type { Message } from "@kvorum/raft";
import { type History, readStoredHistory } from "../../../data-dir/history/history.ts";
import {
  encodeMembership,
  type SnapMembership,
} from "../../../data-dir/snap-files/membership-json.ts";
import { type Get, type Position, readPosition } from "../../../data-dir/stores/position.ts";
import { memberFromJson } from "../../../shared/cluster/cluster-member.ts";
import { confStateOf } from "../open-raft-node.ts";

/** A MsgSnap whose snapshot says exactly what the view's content stands for. */
export interface SnapshotMessage {
  readonly message: Message;
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * Fills in the core's MsgSnap to match the state that is sent with it. The position, members and
 * removed ids are all read from the view, so they are consistent however much has been applied
 * since the core asked. Source: etcd's createMergedSnapshotMessage.
 */
export async function completeSnapshot(message: Message, view: View): Promise<SnapshotMessage> {
  const { index, term, history: _, ...membership } = await readStoreHead(view);
  const asked = message.snapshot?.metadata.index ?? 0;
  assert(index >= asked, `a view at index ${index} holds what was applied at ${asked}`);
  const metadata = { index, term, confState: confStateOf(membership.members) };
  const snapshot = { metadata, data: encodeMembership(membership) };
  return { message: { ...message, snapshot }, index, term };
}

/** The last entry that a store has applied, and its members and history after that entry. */
export async function readStoreHead(
  view: Pick<View, "scan">,
): Promise<Position & SnapMembership & { readonly history: History | undefined }> {
  const meta = await smallBucket(view, "meta");
  const get: Get = (_bucket, key) => meta.get(textOf(key));
  const members = [...(await smallBucket(view, "members")).values()].map((value) =>
    memberFromJson(Buffer.from(value).toString("utf8")),
  );
  const removed = [...(await smallBucket(view, "members_removed")).keys()].map((id) =>
    BigInt(`0x${id}`),
  );
  const version = (await smallBucket(view, "cluster")).get("clusterVersion");
  const clusterVersion = version === undefined ? undefined : Buffer.from(version).toString("utf8");
  return {
    ...readPosition(get),
    history: readStoredHistory(get),
    members,
    removed,
    clusterVersion,
  };
}

async function smallBucket(
  view: Pick<View, "scan">,
  bucket: "meta" | "members" | "members_removed" | "cluster",
): Promise<Map<string, Uint8Array>> {
  const found = new Map<string, Uint8Array>();
  for await (const { keys, values } of view.scan(bucket)) {
    for (let i = 0; i < keys.length; i++) found.set(textOf(keys[i]!), values[i]!);
  }
  return found;
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key).toString("latin1");
}
