import { type ClusterId, hexId, type MemberId, utf8 } from "@kvorum/base";
import { type BufferedStore, decodeStored } from "@kvorum/mvcc";
import { type ClusterMember, memberFromJson, memberToJson } from "./cluster-member.ts";

const REMOVED = utf8("removed");
const CLUSTER_VERSION_KEY = utf8("clusterVersion");
const DOWNGRADE_KEY = utf8("downgrade");

export type ClusterStore = Pick<BufferedStore, "get" | "put" | "delete" | "entries">;

/** A downgrade that is under way, or the absence of one. */
export interface DowngradeState {
  readonly enabled: boolean;
  /** "X.Y.0", or empty. */
  readonly targetVersion: string;
}

/**
 * The cluster's members, removed ids, version and downgrade, kept in the buckets "members",
 * "members_removed" and "cluster". Changed only by applying entries.
 */
export class Cluster {
  readonly id: ClusterId;
  #store: ClusterStore;
  readonly #members = new Map<MemberId, ClusterMember>();
  readonly #removed = new Set<MemberId>();
  #version = "";
  #downgrade: DowngradeState = { enabled: false, targetVersion: "" };

  constructor(options: { readonly id: ClusterId; readonly store: ClusterStore }) {
    this.id = options.id;
    this.#store = options.store;
  }

  /** Replaces all state with that of `store` in one step, and writes later changes to `store`. */
  async load(store: ClusterStore = this.#store): Promise<void> {
    this.#store = store;
    const members = await store.entries("members");
    const removed = await store.entries("members_removed");
    this.#downgrade = { enabled: false, targetVersion: "" };
    this.#members.clear();
    this.#removed.clear();
    for (const [, value] of members) {
      const member = decodeStored("member", () =>
        memberFromJson(Buffer.from(value).toString("utf8")),
      );
      this.#members.set(member.id, member);
    }
    for (const [key] of removed) {
      const id = Buffer.from(key).toString("latin1");
      this.#removed.add(decodeStored("id of a removed member", () => BigInt(`0x${id}`)));
    }
    const version = this.#store.get("cluster", CLUSTER_VERSION_KEY);
    this.#version = version === undefined ? "" : Buffer.from(version).toString("utf8");
    const downgrade = this.#store.get("cluster", DOWNGRADE_KEY);
    if (downgrade !== undefined) {
      const text = Buffer.from(downgrade).toString("utf8");
      const parsed = decodeStored("cluster/downgrade", () => JSON.parse(text));
      this.#downgrade = {
        enabled: parsed.enabled === true,
        targetVersion: parsed["target-version"] ?? "",
      };
    }
  }

  /** Sorted by id. */
  members(): ClusterMember[] {
    return [...this.#members.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  member(id: MemberId): ClusterMember | undefined {
    return this.#members.get(id);
  }

  isRemoved(id: MemberId): boolean {
    return this.#removed.has(id);
  }

  removed(): MemberId[] {
    return [...this.#removed];
  }

  voters(): ClusterMember[] {
    return this.members().filter((member) => !member.isLearner);
  }

  learners(): ClusterMember[] {
    return this.members().filter((member) => member.isLearner);
  }

  /** "X.Y.0", or empty while undecided. */
  get version(): string {
    return this.#version;
  }

  get downgrade(): DowngradeState {
    return this.#downgrade;
  }

  /** Adds a member or replaces it. */
  put(member: ClusterMember): void {
    this.#members.set(member.id, member);
    this.#store.put("members", utf8(hexId(member.id)), utf8(memberToJson(member)));
  }

  /** Removes a member for good: its id is never accepted again. */
  remove(id: MemberId): void {
    this.#members.delete(id);
    this.#removed.add(id);
    this.#store.delete("members", utf8(hexId(id)));
    this.#store.put("members_removed", utf8(hexId(id)), REMOVED);
  }

  setVersion(version: string): void {
    this.#version = version;
    this.#store.put("cluster", CLUSTER_VERSION_KEY, utf8(version));
  }

  setDowngrade(state: DowngradeState): void {
    this.#downgrade = state;
    const json = JSON.stringify({ "target-version": state.targetVersion, enabled: state.enabled });
    this.#store.put("cluster", DOWNGRADE_KEY, utf8(json));
  }
}
