import type { MemberId } from "@kvorum/base";
import type { Message } from "@kvorum/raft";
import type { ArrivingStore } from "../../../data-dir/snapshot/send-store.ts";
import type { ClusterMember } from "../../../shared/cluster/cluster-member.ts";
import type { PeerHost } from "../peer-host.ts";

/** A host that writes down what happens to it, and responds to questions from its fields. */
export class RecordingHost implements PeerHost {
  readonly stepped: Message[] = [];
  readonly dropped: Message[] = [];
  readonly removed = new Set<MemberId>();
  readonly unreachable: MemberId[] = [];
  readonly lost: MemberId[] = [];
  readonly snapshots: { readonly id: MemberId; readonly arrived: boolean }[] = [];
  removals = 0;
  history: PeerHost["history"] = {
    announce: () => "",
    respond: () => ({ announcement: "", isRefused: false }),
    heard: () => true,
    missed: () => {},
  };
  onStep: (message: Message) => void = () => {};
  onDb: (message: Message, db: AsyncIterable<Buffer>) => Promise<void> = async (_, db) => {
    for await (const chunk of db) this.dbBytes += chunk.length;
  };
  dbBytes = 0;
  keepsProposal: PeerHost["keepsProposal"] = () => false;
  awaitedEntries: PeerHost["awaitedEntries"] = () => [];
  onStore: PeerHost["receiveStore"] = () => Promise.reject(new Error("no store expected"));
  memberList: readonly ClusterMember[] = [];
  promote: PeerHost["promote"] = async () => ({ kind: "promoted", members: this.memberList });
  hashKv: PeerHost["hashKv"] = async () => ({ kind: "compacted" });
  renewLeases: PeerHost["renewLeases"] = async (ids) => ids.map(() => 0);
  leaseKeepAlive: PeerHost["leaseKeepAlive"] = async () => ({ kind: "not-found" });
  leaseTimeToLive: PeerHost["leaseTimeToLive"] = async () => ({ kind: "not-found" });
  downgradeEnabled: PeerHost["downgradeEnabled"] = async () => ({ kind: "known", enabled: false });
  donate: PeerHost["donate"] = () => {
    throw new Error("no repair expected");
  };
  onStranger: PeerHost["onStranger"] = () => {};
  sponsor: PeerHost["sponsor"] = () => undefined;
  version: PeerHost["version"] = () => ({ cluster: "3.7.0", storage: "3.7.0" });
  backupStanding: PeerHost["backupStanding"] = () => undefined;
  capacity: PeerHost["capacity"] = () => ({
    bytes: Infinity,
    spareDiskBytes: Infinity,
    compactsForSpace: false,
  });

  step(message: Message): void {
    this.stepped.push(message);
    this.onStep(message);
  }

  isRemoved(id: MemberId): boolean {
    return this.removed.has(id);
  }

  reportUnreachable(id: MemberId): void {
    this.unreachable.push(id);
  }

  reportLost(id: MemberId): void {
    this.lost.push(id);
  }

  reportSnapshot({ to: id }: Pick<Message, "to">, arrived: boolean): void {
    this.snapshots.push({ id, arrived });
  }

  receiveSnapshot(message: Message, db: AsyncIterable<Buffer>): Promise<void> {
    return this.onDb(message, db);
  }

  async receiveStore(message: Message, store: ArrivingStore): Promise<void> {
    await this.onStore(message, store);
  }

  dropSnapshot(message: Message): void {
    this.dropped.push(message);
  }

  onRemoved(): void {
    this.removals++;
  }

  members(): readonly ClusterMember[] {
    return this.memberList;
  }
}
