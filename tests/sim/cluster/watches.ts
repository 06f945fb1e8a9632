import { etcdserverpb, type mvccpb } from "@kvorum/api";
import type { WatchStream } from "@kvorum/mvcc";
import type { Member } from "../../../packages/server/src/process/member/member.ts";
import type { Machine } from "./machine.ts";
import type { World } from "./world.ts";

/** An event of the store; a deletion has no value. */
export interface Change {
  readonly key: string;
  readonly value: string | undefined;
}

interface Watcher {
  /** The revision that it must get next. */
  next: number;
  isOpen: boolean;
  readonly stream: WatchStream;
}

/** One member writes a wrong value to it. Until that is outvoted, its watchers get that value. */
export const MISAPPLIED_KEY = "misapplied";
const EVERYTHING = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };

/**
 * Watches all keys on every member, from the past and the present, with clients that stall. Each
 * watcher must get every revision once and in order, and all must agree on what each revision did.
 */
export class Watches {
  /** By revision, what the first watcher to reach it was told. */
  readonly changeLog = new Map<number, readonly Change[]>();
  /** The change log has no gap up to here. */
  revision: number;
  /** No compaction beyond this revision has been requested. */
  compactedMax: number;
  readonly #world: World;
  /** The first revision that a write can have. */
  readonly #firstRevision: number;
  readonly #watchers = new WeakMap<Member, Watcher>();

  /** @param bumpedTo the revision that --force-new-cluster has compacted, or 0 */
  constructor(world: World, bumpedTo: number) {
    this.#world = world;
    this.compactedMax = bumpedTo;
    this.revision = Math.max(1, bumpedTo);
    this.#firstRevision = this.revision + 1;
  }

  /** Gives the member a watcher if it has none, and sometimes replaces the one that it has. */
  attend(machine: Machine, replaceChance = 0): void {
    const member = machine.serving;
    if (member === undefined) return;
    const watcher = this.#watchers.get(member);
    if (watcher?.isOpen && this.#world.chance(0.05)) watcher.stream.requestProgress();
    if (watcher?.isOpen && !this.#world.chance(replaceChance)) return;
    watcher?.stream.close();
    const back = this.#world.pick([0, 0, 5, 40])!;
    this.#watch(machine, member, Math.max(this.#firstRevision, this.revision + 1 - back));
  }

  /** Whether the member's watcher has got all that the member has applied. */
  hasCaughtUp(member: Member): boolean {
    const watcher = this.#watchers.get(member);
    return watcher?.isOpen === true && watcher.next > member.store.store.currentRevision;
  }

  #watch(machine: Machine, member: Member, startRevision: number): void {
    const world = this.#world;
    // A process that has ended has no clients, even if its promises still run.
    const isAlive = () => machine.member === member;
    const write = (parts: readonly Uint8Array[]): boolean => {
      if (!isAlive()) return true;
      try {
        const response = etcdserverpb.WatchResponse.decode(Buffer.concat(parts));
        this.#receive(machine.url, watcher, response);
      } catch (error) {
        world.fail(error);
      }
      if (!world.chance(0.02)) return true;
      world.clock.after(world.prng.below(2_000), () => isAlive() && stream.drained());
      return false;
    };
    const stream = member.store.watchHub.openStream({
      output: { write },
      fragmentBytes: 1 << 20,
      progressIntervalMs: 600_000,
    });
    const watcher = { next: startRevision, isOpen: true, stream };
    this.#watchers.set(member, watcher);
    const defaults = etcdserverpb.WatchCreateRequest.decode(new Uint8Array());
    stream.create({ ...defaults, ...EVERYTHING, startRevision });
  }

  #receive(url: string, watcher: Watcher, response: etcdserverpb.WatchResponse): void {
    const { header, events, created, canceled, compactRevision } = response;
    const wrong = (what: string) => new Error(`${url} ${what}; its watch is at ${watcher.next}`);
    if (canceled) {
      watcher.isOpen = false;
      this.#world.reach("watch compacted");
      if (compactRevision > watcher.next && compactRevision <= this.compactedMax) return;
      throw wrong(`cancels with compact revision ${compactRevision}`);
    }
    if (watcher.isOpen && !created && events.length === 0 && header!.revision >= watcher.next) {
      throw wrong(`reports progress up to revision ${header!.revision}`);
    }
    for (const [revision, changes] of byRevision(events)) {
      this.#world.note(url, () => `reports revision ${revision} ${JSON.stringify(changes)}`);
      if (revision !== watcher.next) throw wrong(`sends revision ${revision}`);
      watcher.next++;
      this.#compare(url, revision, changes);
    }
  }

  #compare(url: string, revision: number, changes: readonly Change[]): void {
    const known = this.changeLog.get(revision);
    if (known === undefined) {
      this.changeLog.set(revision, changes);
      while (this.changeLog.has(this.revision + 1)) this.revision++;
      return;
    }
    const [seen, expected] = [JSON.stringify(changes), JSON.stringify(known)];
    if (seen === expected) return;
    throw new Error(`revision ${revision} is ${seen} on ${url}, but was ${expected} before`);
  }
}

function byRevision(events: readonly mvccpb.Event[]): [number, Change[]][] {
  const groups: [number, Change[]][] = [];
  for (const { kv } of events) {
    const { key, value, modRevision, version } = kv!;
    if (groups.at(-1)?.[0] !== modRevision) groups.push([modRevision, []]);
    const hasValue = version > 0 && textOf(key) !== MISAPPLIED_KEY;
    groups.at(-1)![1].push({ key: textOf(key), value: hasValue ? textOf(value) : undefined });
  }
  return groups;
}

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}
