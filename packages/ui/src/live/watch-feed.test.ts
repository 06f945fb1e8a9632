import { SimulatedClock } from "@kvorum/base";
import { describe, expect, test } from "vitest";
import { bytesToBase64, NO_END } from "../api/bytes.ts";
import { CallError, Code } from "../api/call-error.ts";
import type { WatchCreateRequest, WatchResponse } from "../api/messages.ts";
import { type FeedLine, WatchFeed } from "./watch-feed.ts";

const created = (revision: number): WatchResponse => ({
  created: true,
  header: { revision: String(revision) },
});
const put = (revision: number, version = 2): WatchResponse => ({
  header: { revision: String(revision) },
  events: [
    {
      kv: { key: bytesToBase64("k"), mod_revision: String(revision), version: String(version) },
    },
  ],
});
const broken = new CallError(Code.unreachable, "the connection failed");

/**
 * Follows a cluster that responds to each watch with the next of `streams`, and then stays silent.
 */
async function follow(
  streams: readonly (readonly (WatchResponse | CallError)[])[],
  fromRevision = 0,
) {
  const clock = new SimulatedClock();
  const lines: FeedLine[] = [];
  const starts: (string | undefined)[] = [];
  const ends: CallError[] = [];
  const feed = new WatchFeed({
    clock,
    fromRevision,
    start: "k",
    end: NO_END,
    async *watch(request: WatchCreateRequest) {
      starts.push(request.start_revision);
      const stream = streams[starts.length - 1];
      if (stream === undefined) {
        feed.stop();
        return;
      }
      for (const response of stream) {
        if (response instanceof CallError) throw response;
        yield response;
      }
    },
    onLines: (found) => lines.push(...found),
    onEnd: (error) => ends.push(error),
  });
  const run = feed.run();
  for (let i = 0; i < 40; i++) {
    for (let turn = 0; turn < 20; turn++) await Promise.resolve();
    clock.advance(5_000);
  }
  await run;
  return {
    starts,
    ends,
    hasTime: lines.flatMap((line) => ("key" in line ? line.atMs !== undefined : [])),
    lines: lines.map((l) => ("text" in l ? l.text : `${l.kind} ${l.revision}`)),
  };
}

describe("a watch", () => {
  test("passes over a learner, and ends where there is no other member", async () => {
    const text = "etcdserver: rpc not supported for learner";
    const learner = [new CallError(Code.failedPrecondition, text)];
    const passed = await follow([learner, [created(4), put(5)]]);
    expect([passed.ends, passed.lines[1]]).toEqual([[], "changed 5"]);
    expect((await follow(Array(20).fill(learner))).ends).toEqual(learner);
  });

  test("leaves out old values where a change is too long, and ends if that does not help", async () => {
    const tooLong = new CallError(Code.resourceExhausted, "message larger than max (9 vs. 8)");
    const { starts, ends, lines } = await follow([
      [created(4), tooLong],
      [created(5), put(5), tooLong],
    ]);
    expect(starts).toEqual(["0", "5"]);
    expect(lines.slice(1)).toEqual([expect.stringContaining("continuing without"), "changed 5"]);
    expect(ends).toEqual([tooLong]);
  });

  test("goes on behind the last revision that it has seen, and says so", async () => {
    const { starts, lines } = await follow([
      [created(4), put(5, 1), put(7), broken],
      [broken],
      [created(9), put(8)],
    ]);
    expect(starts).toEqual(["0", "8", "8", "9"]);
    expect(lines.slice(0, 4)).toEqual([
      "Watching from revision 5 on.",
      "created 5",
      "changed 7",
      "The connection was lost. Reconnecting …",
    ]);
    expect(lines[4]).toMatch(/^Reconnected after \d+ s: resuming at revision 8\.$/);
    expect(lines[5]).toBe("changed 8");
  });

  test("gives no replayed change the time of its arrival, also after a break", async () => {
    const streams = [
      [created(4), put(3), put(4), put(5), broken],
      [created(7), put(7), put(8)],
    ];
    expect((await follow(streams, 3)).hasTime).toEqual([false, false, true, false, true]);
  });

  test("treats an unknown error as a broken connection", async () => {
    const internal = new CallError(13, "Received RST_STREAM with code 2");
    const { starts, ends } = await follow([[created(4), put(5), internal], [created(6)]]);
    expect(starts.slice(0, 2)).toEqual(["0", "6"]);
    expect(ends).toEqual([]);
  });

  test("does not take the cluster's revision at a reconnection for one that it has seen", async () => {
    const { starts } = await follow([[created(4), broken], [created(20), broken], []]);
    expect(starts.slice(0, 3)).toEqual(["0", "5", "5"]);
  });

  test("goes on behind a notice of progress", async () => {
    const { starts } = await follow([[created(4), { header: { revision: "90" } }, broken], []]);
    expect(starts.slice(0, 2)).toEqual(["0", "91"]);
  });

  test("says which revisions a compaction has taken from it", async () => {
    const compacted = { canceled: true, compact_revision: "30" };
    const { starts, lines } = await follow([
      [created(4), put(5), broken],
      [compacted],
      [created(40)],
    ]);
    expect(starts.slice(0, 3)).toEqual(["0", "6", "31"]);
    expect(lines).toContain("The revisions 6 to 30 are compacted: their changes are missing here.");
    expect(lines.join()).not.toContain("Reconnected");
  });

  test.each([
    'too many watches: client "ana" may have 1 at this member',
    "the member has no memory for more watches: cancel some, or give it more memory",
  ])("ends if %j persists, and reports no lost connection", async (reason) => {
    const refused = [new CallError(Code.cancelled, reason)];
    expect(await follow(Array(20).fill(refused))).toMatchObject({ ends: refused, lines: [] });
    const passed = await follow([refused, [created(4), put(5)]]);
    expect([passed.ends, passed.lines[1]]).toEqual([[], "changed 5"]);
  });

  test("ends with a refusal that waiting can't help", async () => {
    const denied = new CallError(Code.permissionDenied, "etcdserver: permission denied");
    const { ends, starts } = await follow([[denied]]);
    expect(ends).toEqual([denied]);
    expect(starts).toHaveLength(1);
  });
});
