export { decodeConfChange, encodeConfChange } from "./confchange/conf-change-codec.ts";
export { createRawNode } from "./create-raw-node.ts";
export { entryBytes, isLocalType, messageName, payloadBytes } from "./messages.ts";
export type {
  Backlog,
  FollowerState,
  Progress,
  ProposalResult,
  RaftStatus,
  RawNode,
  RawNodeOptions,
  Ready,
} from "./raw-node.ts";
export {
  type ConfChange,
  type ConfChangeSingle,
  ConfChangeTransition,
  ConfChangeType,
  type ConfChangeV2,
  type ConfState,
  type Entry,
  EntryType,
  type HardState,
  type Message,
  MessageType,
  type ReadState,
  type Role,
  type Snapshot,
  type SnapshotMetadata,
  type SoftState,
} from "./types.ts";
