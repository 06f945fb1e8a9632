import { SimulatedClock } from "@kvorum/base";
import { type Entry, EntryType, type Message, MessageType, type Ready } from "@kvorum/raft";
import { beforeEach, expect, test } from "vitest";
import { ProposalIds } from "./proposals/proposal-ids.ts";
import { Proposer } from "./proposals/proposer.ts";
import { ReadIndexQueue } from "./read-index.ts";
import { ReadyLoop } from "./ready-loop.ts";
import { FakeNode, readyWith } from "./testing/fake-node.ts";

interface Write {
  readonly indexes: number[];
  readonly commit: number | undefined;
  readonly sync: boolean;
  resolve(): void;
  reject(error: Error): void;
}

let node: FakeNode;
let clock: SimulatedClock;
let proposer: Proposer;
let loop: ReadyLoop;
let writes: Write[];
let events: string[];
/** What an install waits for. */
let installing: Promise<void>;
/** What the last install was given. */
let stop: AbortSignal;
let onSend: ((messages: readonly Message[]) => void) | undefined;

beforeEach(() => {
  node = new FakeNode();
  clock = new SimulatedClock();
  writes = [];
  events = [];
  installing = Promise.resolve();
  onSend = undefined;
  const ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  const wake = () => loop.wake();
  proposer = new Proposer({
    node,
    ids,
    clock,
    wake,
    requestBytesMax: 1_000,
    requestTimeoutMs: 7_000,
  });
  const names = (messages: readonly Message[]) => messages.map(({ to }) => to).join();
  loop = new ReadyLoop({
    node,
    clock,
    proposer,
    reads: new ReadIndexQueue({ node, clock, ids, timeoutMs: 7_000, wake }),
    log: {
      append: (hardState, entries, { sync }) =>
        new Promise((resolve, reject) => {
          const indexes = entries.map(({ index }) => index);
          writes.push({ indexes, commit: hardState?.commit, sync, resolve, reject });
        }),
    },
    apply: (entries) => void events.push(`apply ${entries.map(({ index }) => index)}`),
    send: (messages) => {
      events.push(`send ${names(messages)}`);
      onSend?.(messages);
    },
    snapshots: {
      save: async ({ metadata }) => void events.push(`save snapshot ${metadata.index}`),
      install: ({ metadata }, signal) => {
        stop = signal;
        events.push(`install snapshot ${metadata.index}`);
        return installing;
      },
    },
    onSoftState: ({ role }) => void events.push(role),
    onFault: (error) => void events.push(`fault: ${String(error)}`),
  });
});

const entry = (index: number): Entry => ({
  type: EntryType.Normal,
  term: 1,
  index,
  data: Buffer.from(`${index}`),
});
const appending = (...indexes: number[]): Ready =>
  readyWith({ entries: indexes.map(entry), mustSync: true });
const hardState = (commit: number) => ({ term: 1, vote: 1n, commit });
const messageTo = (to: bigint) => ({ to }) as Message;

async function turn(...readies: Ready[]): Promise<void> {
  node.readies.push(...readies);
  loop.wake();
  await clock.run(0);
}

async function settle(write: Write | undefined): Promise<void> {
  write!.resolve();
  await clock.run(0);
}

test("any number of wakes in one turn make one turn", async () => {
  let turns = 0;
  node.hasReady = () => {
    turns++;
    return false;
  };
  for (let i = 0; i < 5; i++) loop.wake();
  await clock.run(0);
  expect(turns).toBe(1);
});

test("a change of the members is applied once the log has its commit index", async () => {
  const committing = (index: number, type: EntryType = EntryType.Normal) =>
    readyWith({ hardState: hardState(index), committedEntries: [{ ...entry(index), type }] });
  await turn(committing(1, EntryType.ConfChange));
  await turn(committing(2), committing(3, EntryType.ConfChange), committing(4));
  expect(events).toEqual([]);
  await settle(writes[0]);
  expect(events).toEqual(["apply 1", "apply 2"]);
  await settle(writes[1]);
  await turn(committing(5));
  expect(events.slice(2)).toEqual(["apply 3", "apply 4", "apply 5"]);
  expect(writes.map(({ commit, sync }) => `${commit} ${sync}`)).toEqual([
    "1 true",
    "4 true",
    "5 false",
  ]);
});

test("while a batch is written the next one gathers, and goes in one write", async () => {
  await turn(appending(1));
  await turn(appending(2));
  await turn(appending(3, 4), readyWith({ hardState: hardState(1) }));
  expect(writes.map(({ indexes }) => indexes)).toEqual([[1]]);
  await settle(writes[0]);
  expect(writes.map(({ indexes, commit, sync }) => [indexes, commit, sync])).toEqual([
    [[1], undefined, true],
    [[2, 3, 4], 1, true],
  ]);
  await settle(writes[1]);
  expect(node.savedReadies.map(({ entries }) => entries.map(({ index }) => index))).toEqual([
    [1],
    [2],
    [3, 4],
    [],
  ]);
});

test("of consecutive acknowledgements in a batch only the last is sent, with the other messages", async () => {
  const sent: Message[][] = [];
  const ack = (to: bigint, index: number, reject = false) =>
    ({ type: MessageType.AppResp, to, term: 1, index, reject }) as Message;
  const after = (...messagesAfterSync: Message[]) => readyWith({ messagesAfterSync });
  onSend = (messages) => sent.push([...messages]);
  await turn(appending(1));
  await turn(appending(2), after(ack(2n, 1)), after(ack(2n, 2)), after(ack(2n, 3, true)));
  await turn(after(ack(2n, 4)), after(messageTo(3n)), after(ack(2n, 5)), after(ack(3n, 6)));
  await settle(writes[0]);
  await settle(writes[1]);
  expect(sent).toEqual([
    [ack(2n, 2), ack(2n, 3, true), ack(2n, 4), messageTo(3n), ack(2n, 5), ack(3n, 6)],
  ]);
});

test("the newest hard state of a batch is written; one that needn't be durable isn't synced", async () => {
  await turn(
    appending(1),
    ...[1, 2, 3].map((commit) => readyWith({ hardState: hardState(commit) })),
  );
  await settle(writes[0]);
  expect(writes.map(({ commit, sync }) => [commit, sync])).toEqual([
    [undefined, true],
    [3, false],
  ]);
});

test("nothing waits for a commit index to reach the log, but its failure ends the loop", async () => {
  await turn(readyWith({ hardState: hardState(1) }), appending(2));
  expect(writes.map(({ indexes }) => indexes)).toEqual([[], [2]]);
  expect(node.savedReadies).toHaveLength(1);
  for (const write of writes) write.reject(new Error("disk"));
  await turn(appending(3));
  expect(events).toEqual(["fault: Error: disk"]);
  expect(writes).toHaveLength(2);
});

test("messages go at once, or after the sync when they promise something", async () => {
  await turn(
    readyWith({
      entries: [entry(1)],
      mustSync: true,
      softState: { leader: 1n, role: "leader" },
      messages: [messageTo(2n)],
      messagesAfterSync: [messageTo(3n)],
    }),
  );
  expect(events).toEqual(["leader", "send 2"]);
  await settle(writes[0]);
  expect(events).toEqual(["leader", "send 2", "send 3"]);
});

test("committed entries are applied while a write is under way", async () => {
  await turn(appending(1));
  await turn(readyWith({ committedEntries: [entry(7), entry(8)] }));
  expect(events).toEqual(["apply 7,8"]);
  expect(node.savedReadies).toEqual([]);
  await settle(writes[0]);
  expect(node.savedReadies.length).toBe(2);
});

test("a Ready without anything to write is acknowledged without a write", async () => {
  await turn(readyWith({ messagesAfterSync: [messageTo(2n)] }));
  expect(writes).toEqual([]);
  expect(node.savedReadies.length).toBe(1);
  expect(events).toEqual(["send 2"]);
});

const snapshotAt = (index: number) => ({
  metadata: { confState: {} as never, index, term: 1 },
  data: new Uint8Array(),
});
const restoring = (index: number, parts: Partial<Ready> = {}): Ready =>
  readyWith({ snapshot: snapshotAt(index), mustSync: true, ...parts });

test("a snapshot is recorded and committed, later entries are written, and then it is installed", async () => {
  await turn(appending(1));
  await turn(appending(2), restoring(9, { entries: [entry(10)], hardState: hardState(10) }));
  await settle(writes[0]);
  expect(events).toEqual([]);
  await settle(writes[1]);
  expect(events).toEqual(["save snapshot 9"]);
  expect(writes.slice(2)).toMatchObject([{ indexes: [], commit: 9, sync: true }]);
  await settle(writes[2]);
  expect(writes[3]).toMatchObject({ indexes: [10], commit: 10 });
  expect(node.savedReadies.length).toBe(2);
  await settle(writes[3]);
  expect(events).toEqual(["save snapshot 9", "install snapshot 9"]);
  expect(node.savedReadies.length).toBe(3);
});

/** The next install lasts until it is ended, well or with an error. */
function slowInstall(): (error?: Error) => Promise<void> {
  let end: (error?: Error) => void;
  installing = new Promise((resolve, reject) => {
    end = (error) => (error === undefined ? resolve() : reject(error));
  });
  return (error) => {
    end(error);
    return clock.run(0);
  };
}

test("entries are written and acknowledged while a snapshot is installed", async () => {
  const endInstall = slowInstall();
  await turn(restoring(9, { messagesAfterSync: [messageTo(2n)] }));
  await settle(writes[0]);
  await turn({ ...appending(10), messagesAfterSync: [messageTo(3n)] });
  await settle(writes[1]);
  expect(events).toEqual(["save snapshot 9", "send 2", "install snapshot 9", "send 3"]);
  expect(node.installedIndexes).toEqual([]);
  node.readies.push(readyWith({ committedEntries: [entry(10)] }));
  await endInstall();
  expect(node.installedIndexes).toEqual([9]);
  expect(events.at(-1)).toBe("apply 10");
});

test("a stop waits for the install under way, whose failure is a fault", async () => {
  const endInstall = slowInstall();
  await turn(restoring(9));
  await settle(writes[0]);
  await turn(appending(10));
  void loop.stop().then(() => events.push("stopped"));
  await settle(writes[1]);
  await endInstall(new Error("ENOSPC"));
  expect(events.slice(2)).toEqual(["fault: Error: ENOSPC", "stopped"]);
  expect(node.installedIndexes).toEqual([]);
});

test("an install that a stop has ended is no fault", async () => {
  const endInstall = slowInstall();
  await turn(restoring(9));
  await settle(writes[0]);
  void loop.stop().then(() => events.push("stopped"));
  await endInstall(stop.reason);
  expect([events.slice(2), node.installedIndexes]).toEqual([["stopped"], []]);
});

test("of the snapshots that come during an install only the newest is installed", async () => {
  const endInstall = slowInstall();
  const vote = { ...messageTo(2n), type: MessageType.VoteResp };
  const acknowledgement = { ...messageTo(3n), type: MessageType.AppResp };
  await turn(restoring(9));
  await settle(writes[0]);
  await turn(restoring(20, { entries: [entry(21)], messagesAfterSync: [acknowledgement, vote] }));
  await turn(restoring(30), restoring(40, { hardState: hardState(40) }), appending(41));
  await endInstall();
  await settle(writes[1]);
  await settle(writes[2]);
  expect(writes.map(({ indexes }) => indexes)).toEqual([[], [], [41]]);
  expect(writes[1]!.commit).toBe(40);
  // Nothing was promised of what was not written, but each Ready is accounted for, in order.
  expect(events).toEqual([
    "save snapshot 9",
    "install snapshot 9",
    "save snapshot 40",
    "send 2",
    "install snapshot 40",
  ]);
  const saved = node.savedReadies.map(({ snapshot }) => snapshot?.metadata.index);
  expect(saved).toEqual([9, 20, 30, 40, undefined]);
  expect(node.installedIndexes).toEqual([9, 40]);
});

test("proposals that come during a write wait for its end and go together", async () => {
  await turn(appending(1));
  const owner = { applied: () => {}, failed: () => {} };
  for (const id of [1, 2]) proposer.proposeEncoded(id, Buffer.from(`p${id}`), owner);
  await clock.run(0);
  expect(node.proposed).toEqual([]);
  await settle(writes[0]);
  expect(node.proposed).toEqual([["p1", "p2"]]);
});

test("a follower passes proposals on during a write, until that seems to hang", async () => {
  node.isLeader = false;
  await turn(appending(1));
  proposer.proposeEncoded(1, Buffer.from("p1"), { applied: () => {}, failed: () => {} });
  await clock.run(0);
  await clock.run(1_000);
  proposer.proposeEncoded(2, Buffer.from("p2"), { applied: () => {}, failed: () => {} });
  await clock.run(0);
  expect(node.proposed).toEqual([["p1"]]);
});

test("a failed write is a fault, once, and nothing is acknowledged any more", async () => {
  await turn(appending(1));
  await turn(appending(2));
  writes[0]!.reject(new Error("EIO"));
  await clock.run(0);
  await turn(appending(3));
  expect(events).toEqual(["fault: Error: EIO"]);
  expect(writes.length).toBe(1);
  expect(node.savedReadies).toEqual([]);
});

test("a stop waits for the write under way and begins none", async () => {
  await turn(appending(1));
  await turn(appending(2));
  let isStopped = false;
  const stopped = loop.stop().then(() => {
    isStopped = true;
  });
  await clock.run(0);
  expect(isStopped).toBe(false);
  await settle(writes[0]);
  await stopped;
  await turn(appending(3));
  expect(writes.length).toBe(1);
});
