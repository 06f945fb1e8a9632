import { isDeepStrictEqual } from "node:util";
import { etcdserverpb, type mvccpb } from "@kvorum/api";
import type { Prng } from "@kvorum/base";
import { expect } from "vitest";
import { KEYS } from "./checked-load.ts";
import { eventually } from "./cluster.ts";
import { sleep } from "./cluster-load.ts";
import type { ClusterMember } from "./cluster-member.ts";
import { plain } from "./compare-responses.ts";
import { kv, range } from "./rpc.ts";

type Event = mvccpb.Event;
type Create = etcdserverpb.WatchCreateRequest;

const EVERYTHING = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
const PUT = 0;
const WATCHERS_MAX = 5;
const REVISIONS_BACK_MAX = 150;
const STREAM_MS_MAX = 2_500;
const PAUSE_MS = 100;
const EVENTS_WITHIN_MS = 60_000;

/** One watcher, and what it was told. */
interface Watched {
  readonly member: string;
  readonly create: Create;
  readonly events: Event[];
  /** It has all events up to here, by an event or by a note of progress. */
  revision: number;
}

/**
 * Watchers that come and go, from old revisions and with clients that pause. Each must get just what one
 * watch of everything gets from the reference, with the old values that follow from that.
 */
export class CheckedWatches {
  readonly #reference: ClusterMember;
  readonly #prng: Prng;
  /** All events of the cluster, each with its old value. */
  readonly #events: Event[] = [];
  readonly #lastOfKey = new Map<string, Event>();
  /** What a key was before the revision of that event. */
  readonly #before = new Map<string, mvccpb.KeyValue | undefined>();
  readonly #whole: ReturnType<typeof openWatch>;
  #ended: Watched[] = [];
  #streams: Promise<void>[] = [];
  #isStopped = true;
  #failure: unknown;
  /** Events that were equal to those of the reference. */
  compared = 0;

  /** Before the first write. */
  constructor(reference: ClusterMember, prng: Prng) {
    this.#reference = reference;
    this.#prng = prng;
    this.#whole = openWatch(reference, [createOf({ ...EVERYTHING, startRevision: 1 })]);
    this.#whole.on("data", ({ events, canceled }: etcdserverpb.WatchResponse) => {
      if (canceled) this.#failure ??= new Error("the watch of the reference was ended");
      for (const event of events) this.#note(event);
    });
  }

  start(members: readonly ClusterMember[]): void {
    this.#isStopped = false;
    this.#streams = members.map(async (member) => {
      while (!this.#isStopped) await this.#watchAWhile(member);
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#streams);
  }

  close(): void {
    this.#whole.cancel();
  }

  /** Once nothing is written any more. @throws what a watcher got wrong */
  async check(compactions: ReadonlySet<number>): Promise<void> {
    const { header } = await this.#reference.rpc.call(kv.range, range({ key: EVERYTHING.key }));
    await eventually("complete list of events", EVENTS_WITHIN_MS, async () =>
      this.#revision >= header!.revision || this.#failure !== undefined ? true : undefined,
    );
    if (this.#failure !== undefined) throw this.#failure;
    for (const watched of this.#ended.splice(0)) this.#compare(watched, compactions);
  }

  get #revision(): number {
    return this.#events.at(-1)?.kv?.modRevision ?? 1;
  }

  #note(event: Event): void {
    const key = Buffer.from(event.kv!.key).toString("latin1");
    const last = this.#lastOfKey.get(key);
    const { modRevision, createRevision } = event.kv!;
    // It is that of the revision before, also where a transaction changes a key twice.
    let prevKv = last?.type === PUT ? last.kv : undefined;
    if (last?.kv?.modRevision === modRevision) prevKv = this.#before.get(key);
    this.#before.set(key, prevKv);
    this.#events.push({ ...event, prevKv: createRevision === modRevision ? undefined : prevKv });
    this.#lastOfKey.set(key, event);
  }

  async #watchAWhile(member: ClusterMember): Promise<void> {
    const prng = this.#prng;
    const creates = Array.from({ length: 1 + prng.below(WATCHERS_MAX) }, (_, i) => this.#draw(i));
    const watchers: Watched[] = creates.map((create) => ({
      member: member.name,
      create,
      events: [],
      revision: 0,
    }));
    const open = new Map(watchers.map((watched) => [watched.create.watchId, watched]));
    const call = openWatch(member, creates);
    call.on(
      "data",
      ({ watchId, header, events, created, canceled }: etcdserverpb.WatchResponse) => {
        if (canceled) open.delete(watchId);
        if (created || canceled) return;
        const revision = events.at(-1)?.kv?.modRevision ?? header!.revision;
        for (const watched of watchId < 0 ? open.values() : [open.get(watchId)!]) {
          watched.events.push(...events);
          watched.revision = Math.max(watched.revision, revision);
        }
      },
    );
    const endMs = Date.now() + prng.below(STREAM_MS_MAX);
    do {
      if (prng.below(4) === 0) call.pause();
      else call.resume();
      call.write({ requestUnion: { $case: "progressRequest", value: {} } });
      await sleep(PAUSE_MS);
    } while (Date.now() < endMs && !this.#isStopped);
    call.removeAllListeners("data").cancel();
    this.#ended.push(...watchers);
  }

  #draw(place: number): Create {
    const prng = this.#prng;
    const key = Buffer.from(`k/${prng.below(KEYS)}`);
    const near = Buffer.concat([key.subarray(0, 3), Buffer.from("~")]);
    return createOf({
      ...[EVERYTHING, { key }, { key, rangeEnd: near }][prng.below(3)]!,
      startRevision: Math.max(1, this.#revision + 5 - prng.below(REVISIONS_BACK_MAX)),
      prevKv: prng.below(2) === 0,
      filters: prng.below(5) === 0 ? [prng.below(2)] : [],
      watchId: BigInt(place + 1),
    });
  }

  #compare({ member, create, events, revision }: Watched, compactions: ReadonlySet<number>): void {
    const expected = this.#events
      .filter((event) => event.kv!.modRevision <= revision && isWanted(create, event))
      .map((event) => (create.prevKv ? event : { ...event, prevKv: undefined }));
    // A compaction leaves the events of its own revision, and takes their old values.
    const lenient = expected.map((event, i) =>
      events[i]?.prevKv === undefined && compactions.has(event.kv!.modRevision)
        ? { ...event, prevKv: undefined }
        : event,
    );
    if (!isDeepStrictEqual(events, lenient)) {
      const first = lenient.findIndex((event, i) => !isDeepStrictEqual(event, events[i]));
      const at = first < 0 ? lenient.length : first;
      const what = `${member}, revision ${lenient[at]?.kv?.modRevision} of ${JSON.stringify(plain(create))}`;
      expect(plain(events[at]), what).toEqual(plain(lenient[at]));
    }
    this.compared += events.length;
  }
}

function createOf(fields: Partial<Create>): Create {
  return { ...etcdserverpb.WatchCreateRequest.decode(new Uint8Array()), ...fields };
}

/** Its errors are those of a member that was ended, or of `cancel`. */
function openWatch({ rpc }: ClusterMember, creates: readonly Create[]) {
  const { WatchRequest, WatchResponse } = etcdserverpb;
  const call = rpc.stream("/etcdserverpb.Watch/Watch", WatchRequest, WatchResponse);
  call.on("error", () => {});
  for (const value of creates) call.write({ requestUnion: { $case: "createRequest", value } });
  return call;
}

function isWanted({ key, rangeEnd, startRevision, filters }: Create, event: Event): boolean {
  const { key: changed, modRevision } = event.kv!;
  if (modRevision < startRevision || filters.includes(event.type)) return false;
  const order = Buffer.compare(changed, key);
  if (rangeEnd.length === 0) return order === 0;
  return order >= 0 && (rangeEnd[0] === 0 || Buffer.compare(changed, rangeEnd) < 0);
}
