import { type Clock, MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { Archive } from "../archive.ts";
import type { BackupKey } from "../format/key.ts";
import { OWNER_RECORDS } from "../format/names.ts";
import type { EntryEffect, Replica } from "../read/replica.ts";
import { type RestorePoint, restore } from "../read/restore.ts";
import { verifyArchive } from "../read/verify.ts";
import { MemoryTarget } from "../target/memory-target.ts";
import { Archiver } from "../write/archiver.ts";
import type { ProvenEnd } from "../write/locate.ts";
import type { BackupSource } from "../write/source.ts";
import type { BackupPeers } from "../write/stand-in.ts";

/** "txn" stands for a write that changes nothing. */
const EFFECTS: Readonly<Record<string, EntryEffect>> = {
  put: "revision",
  txn: "revision",
  user: "users",
  enable: "authEnable",
};

/** A state machine for tests: "put" makes a revision, "user" an auth revision. */
export class ToyStore implements Replica {
  readonly entries: string[];

  constructor(entries: string[] = []) {
    this.entries = entries;
  }

  get revision() {
    return 1 + this.entries.filter((entry) => entry.startsWith("put")).length;
  }

  get authRevision() {
    return 1 + this.entries.filter((entry) => entry.startsWith("user")).length;
  }

  effectOf(entry: Uint8Array): EntryEffect {
    const kind = Buffer.from(entry).toString().split(" ")[0]!;
    return EFFECTS[kind] ?? "other";
  }

  apply(entry: Uint8Array) {
    this.entries.push(Buffer.from(entry).toString());
    return undefined;
  }

  async digest() {
    return { keys: this.entries.join() };
  }

  async close() {}
}

/** One target and one clock, for any number of clusters. */
export class TestSite {
  readonly clock = new SimulatedClock();
  readonly members = new Set<TestMember>();
  readonly warnings: string[] = [];
  retentionMs = 7 * 86_400_000;
  /** Makes each proposal unique. */
  proposals = 0;
  lastMemberId = 0n;
  readonly target: MemoryTarget;
  key: BackupKey | undefined;

  constructor(target = new MemoryTarget(), key: BackupKey | undefined = undefined) {
    this.target = target;
    this.key = key;
  }

  get archive() {
    return new Archive(this);
  }

  /** It leaves out the owner records, which change all the time. */
  names(pattern: RegExp) {
    const names = [...this.target.objects.keys()].filter((name) => !name.startsWith(OWNER_RECORDS));
    return names.filter((name) => pattern.test(name)).sort();
  }

  async run(seconds: number) {
    for (let i = 0; i < seconds; i++) {
      this.clock.advance(1000);
      await Promise.all([...this.members].map(({ archiver }) => archiver.settled()));
    }
  }

  async restore(point: RestorePoint = { kind: "newest" }, timeline?: string) {
    const onWarning = (message: string) => this.warnings.push(message);
    return restore({ archive: this.archive, openReplica, point, timeline, onWarning });
  }

  verify() {
    return verifyArchive({ archive: this.archive, openReplica });
  }
}

export async function openReplica(_: unknown, content: AsyncIterable<Buffer>) {
  const parts: Buffer[] = [];
  for await (const part of content) parts.push(part);
  return new ToyStore(JSON.parse(Buffer.concat(parts).toString()));
}

/** A committed log that all members have applied. */
export class TestCluster {
  /** By revision; a hole is an unknown time. */
  readonly times: (number | undefined)[] = [];
  /** When each proposal was made, by its position in the log. */
  readonly proposedMs: number[] = [];
  leader: TestMember | undefined;
  /** While true, and `leader` is undefined, a member that makes no backup leads. */
  isLedByEtcd = false;
  term = 0;
  readonly site: TestSite;
  readonly log: string[];
  /** A copy of a cluster is given the same. */
  id: string;
  /** Above 0 for a cluster that was restored, forced or salvaged. */
  jump = 0;
  restoredEnd: ProvenEnd | undefined;

  constructor(site: TestSite, log: string[] = []) {
    this.site = site;
    this.id = `c${site.proposals}`;
    this.log = log;
    this.propose("publish");
  }

  get revision() {
    return new ToyStore(this.log).revision;
  }

  propose(kind: string, count = 1) {
    for (let i = 0; i < count; i++) {
      this.proposedMs[this.log.length] = this.site.clock.wallMs();
      this.log.push(`${kind} ${this.site.proposals++}`);
      if (kind === "put") this.times[this.revision] = this.site.clock.wallMs();
    }
  }

  /** Three puts a second. */
  async load(seconds: number) {
    for (let i = 0; i < seconds; i++) {
      this.propose("put", 3);
      await this.site.run(1);
    }
  }

  elect(member: TestMember | undefined) {
    this.leader = member;
    this.term++;
    this.log.push("");
    return member!;
  }

  start(machine = new TestMachine(this.site.clock)) {
    return new TestMember(this, machine);
  }

  /** The log up to the entry that made this revision. */
  logAt(revision: number) {
    const ends = this.log.flatMap((entry, i) => (entry.startsWith("put") ? [i + 1] : []));
    return this.log.slice(0, ends[revision - 2]);
  }
}

/** What outlasts a member's restart: its disk, and a wall clock that may be wrong. */
export class TestMachine {
  fs = new MemoryFileSystem();
  /** --restore-from-backup */
  restores = false;
  /** What this machine finds at the URL, if that is not the site's archive. */
  archive: Archive | undefined;
  readonly clock: Clock;
  readonly #trueClock: Clock;
  readonly #skews: { readonly afterMs: number; readonly skewMs: number }[] = [];

  /** @param skewMs how far the clock has always been off, also for entries from before this call */
  constructor(trueClock: Clock, skewMs = 0) {
    this.#trueClock = trueClock;
    this.#skews.push({ afterMs: Number.NEGATIVE_INFINITY, skewMs });
    this.clock = {
      wallMs: () => trueClock.wallMs() + this.skewMs,
      nowMs: () => trueClock.nowMs(),
      after: (delayMs, callback) => trueClock.after(delayMs, callback),
      every: (periodMs, callback) => trueClock.every(periodMs, callback),
      soon: (callback) => trueClock.soon(callback),
    };
  }

  get skewMs(): number {
    return this.#skews.at(-1)?.skewMs ?? 0;
  }

  setSkew(skewMs: number): void {
    this.#skews.push({ afterMs: this.#trueClock.wallMs(), skewMs });
  }

  /** What the clock showed at a true time. */
  readingAt(timeMs: number): number {
    return timeMs + (this.#skews.findLast(({ afterMs }) => afterMs < timeMs)?.skewMs ?? 0);
  }
}

export class TestMember {
  readonly archiver: Archiver;
  readonly id: bigint;
  /** While true, it neither asks the other members nor responds to them. */
  isCutOff = false;
  isKilled = false;
  readonly logged: string[] = [];
  readonly rules = { release: "1", minLeaseTtlSeconds: 2, persistsLeaseCheckpoints: false };
  /** The first entry that the member still has, and the first that the archiver wants. */
  floor = 1;
  retained = 0;
  catchUp = async (): Promise<void> => {};
  whileBaseOpens = (): void => {};
  readonly cluster: TestCluster;
  readonly machine: TestMachine;

  constructor(cluster: TestCluster, machine: TestMachine) {
    this.cluster = cluster;
    this.machine = machine;
    const { site } = cluster;
    const log = (message: string) => this.logged.push(message);
    const { retentionMs } = site;
    const archive = machine.archive ?? site.archive;
    this.id = ++site.lastMemberId;
    const { clock, fs, restores } = machine;
    const stateFile = { fs, path: "/backup-state", isStale: false };
    const logger = { info: log, warn: log, error: log };
    const source = this.#source();
    const sides = { archive, source, peers: this.#peers() };
    this.archiver = new Archiver({ ...sides, clock, retentionMs, logger, stateFile, restores });
    site.members.add(this);
  }

  /** Ends the process without a last upload or write. */
  async kill(): Promise<void> {
    const { site } = this.cluster;
    const { isDown } = site.target;
    site.target.isDown = true;
    this.machine.fs = this.machine.fs.crash("keep");
    // A member that is to release the archive would wait for the target.
    this.isKilled = true;
    await this.archiver.stop();
    site.target.isDown = isDown;
    site.members.delete(this);
  }

  /** Starts the member again, with the same disk. */
  revive(): TestMember {
    const next = Object.assign(this.cluster.start(this.machine), { floor: this.floor });
    return this.cluster.leader === this ? this.cluster.elect(next) : next;
  }

  #peers(): BackupPeers {
    const { cluster } = this;
    const etcd = 1_000_000n;
    const others = () =>
      [...cluster.site.members].filter((one) => one.cluster === cluster && one !== this);
    return {
      ownId: this.id,
      ids: () => others().map(({ id }) => id),
      isConnected: () => !this.isCutOff,
      followed() {
        const leader = cluster.leader?.id ?? (cluster.isLedByEtcd ? etcd : undefined);
        return leader === undefined || leader === this.ownId
          ? undefined
          : { leader, term: cluster.term };
      },
      ask: async (id) => {
        if (id === etcd) return "none";
        const other = others().find((one) => one.id === id);
        return this.isCutOff || other?.isCutOff ? undefined : other?.archiver.standing;
      },
    };
  }

  #source(): BackupSource {
    const { cluster } = this;
    const applied = () => {
      const { revision, authRevision } = new ToyStore(cluster.log);
      return { index: cluster.log.findLastIndex(Boolean) + 1, revision, authRevision };
    };
    const rules = () => ({ ...this.rules });
    return {
      get rules() {
        return rules();
      },
      signer: `member ${this.id}`,
      applied: () => (this.isKilled ? undefined : applied()),
      restoredEnd: () => cluster.restoredEnd,
      identity() {
        const { index } = applied();
        const [history, birth] = [index, 1].map((at) => `${at} ${btoa(cluster.log[at - 1]!)}`);
        return { id: cluster.id, jump: cluster.jump, history: history!, index, birth: birth! };
      },
      contradicts(history) {
        const [index, entry = ""] = history.split(" ");
        return (cluster.log[Number(index) - 1] ?? atob(entry)) !== atob(entry);
      },
      beganWithData: () => cluster.jump > 0,
      leaderTerm: () => (cluster.leader === this ? cluster.term : undefined),
      catchUp: () => this.catchUp(),
      read: async (first, last) =>
        first < this.floor
          ? undefined
          : cluster.log.slice(first - 1, Math.min(last, first + 4)).map((one) => Buffer.from(one)),
      retain: async (index) => {
        this.retained = index;
      },
      timeOf: (revision) => {
        const timeMs = cluster.times[revision];
        return timeMs && this.machine.readingAt(timeMs);
      },
      storeBytes: () => 0,
      openBase: async () => {
        const state = applied();
        this.whileBaseOpens();
        const content = Buffer.from(JSON.stringify(cluster.log.slice(0, state.index)));
        async function* chunks() {
          yield content;
        }
        return { state, chunks: chunks(), recycle() {}, async close() {} };
      },
    };
  }
}

/** A new site with a cluster of one leader, whose first base is written. */
export async function startedSite(site = new TestSite()) {
  const cluster = new TestCluster(site);
  const leader = cluster.elect(cluster.start());
  await site.run(1);
  return { site, cluster, leader };
}
