export { decodeConfChange, encodeConfChange } from "./confchange/conf-change-codec.js";
export { createRawNode } from "./create-raw-node.js";
export { entryBytes, isLocalType, messageName, payloadBytes } from "./messages.js";
export type {
  Backlog,
  FollowerState,
  Progress,
  ProposalResult,
  RaftStatus,
  RawNode,
  RawNodeOptions,
  Ready,
} from "./raw-node.js";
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
} from "./types.js";
