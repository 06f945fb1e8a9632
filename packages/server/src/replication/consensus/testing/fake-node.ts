import type { LogIndex } from "@kvorum/base";
import type {
  ConfChange,
  ConfChangeV2,
  ProposalResult,
  RaftStatus,
  RawNode,
  Ready,
  Snapshot,
} from "@kvorum/raft";

const NOTHING: Ready = {
  softState: undefined,
  hardState: undefined,
  entries: [],
  snapshot: undefined,
  messages: [],
  messagesAfterSync: [],
  committedEntries: [],
  readStates: [],
  mustSync: false,
};

/** A core that does what a test tells it. What it was asked is kept. */
export class FakeNode implements RawNode {
  readonly id = 1n;
  term = 1;
  leader = 1n;
  isLeader = true;
  leaseTicks = 0;
  isTransferring = false;
  mayNeedSnapshot = () => false;
  isLearner = false;
  confirmsReadsAlone = false;
  matchedByAll: LogIndex = 0;
  pendingSnapshotIndex: LogIndex | undefined = undefined;
  unloaded: undefined;
  committedIndex: LogIndex = 0;
  appliedIndex: LogIndex = 0;
  lastIndex: LogIndex = 0;
  result: ProposalResult = { ok: true };
  readonly proposed: string[][] = [];
  readonly reads: Uint8Array[] = [];
  readonly savedReadies: Ready[] = [];
  readonly installedIndexes: LogIndex[] = [];
  /** Handed out one by one. */
  readonly readies: Ready[] = [];

  propose(data: readonly Uint8Array[]): ProposalResult {
    if (this.result.ok) this.proposed.push(data.map((bytes) => Buffer.from(bytes).toString()));
    return this.result;
  }
  readIndex(context: Uint8Array): ProposalResult {
    this.reads.push(Uint8Array.from(context));
    return { ok: true };
  }
  hasReady(): boolean {
    return this.readies.length > 0;
  }
  ready(): Ready {
    return this.readies.shift()!;
  }
  saved(ready: Ready): void {
    this.savedReadies.push(ready);
  }
  installed({ metadata }: Snapshot): void {
    this.installedIndexes.push(metadata.index);
  }
  applied(index: LogIndex): void {
    this.appliedIndex = index;
  }
  termAt(): undefined {}
  tick(): void {}
  campaign(): void {}
  takeOver(): void {}
  suspectLeader(): void {}
  canvass(): void {}
  step(): void {}
  proposeConfChange(_change: ConfChange | ConfChangeV2): ProposalResult {
    return this.result;
  }
  transferLeader(): void {}
  compact(): void {}
  unload(): void {}
  loaded(): void {}
  reportUnreachable(): void {}
  reportSnapshot(): void {}
  applyConfChange(): never {
    throw new Error("no test changes the configuration");
  }
  status(): RaftStatus {
    throw new Error("no test asks for the status");
  }
}

export function readyWith(parts: Partial<Ready>): Ready {
  return { ...NOTHING, ...parts };
}
