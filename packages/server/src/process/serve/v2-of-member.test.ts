import { setTimeout as delay } from "node:timers/promises";
import { MemoryFileSystem } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import type { V2Access } from "../../api/v2/access.ts";
import { Changes } from "../../api/v2/changes.ts";
import { Form } from "../../api/v2/form.ts";
import { readKeyRequest } from "../../api/v2/key-request.ts";
import { Replica } from "../../api/v2/replica.ts";
import { readProgramOptions } from "../../shared/config/sources/program-options.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { type RunningNode, startNode } from "./start-node.ts";
import { accessTo } from "./v2-of-member.ts";

const { config } = readProgramOptions({ backend: "memory" });
const logger = recordingLogger(() => {});
let node: RunningNode;
let access: V2Access;

beforeEach(async () => {
  const lockDirectory = async () => ({ release: async () => {} });
  node = await startNode({
    config,
    logger,
    commandLine: [],
    onFault: expect.unreachable as never,
    onRemoved() {},
    disk: { fs: new MemoryFileSystem(), lockDirectory },
  });
  access = accessTo(node.member, config);
});
afterEach(() => node.stop());

/** The changes of a member that reaches the store in such a way. */
async function writerWith(own: Partial<V2Access>, clock = nodeClock) {
  const options = { access: { ...access, ...own }, clock, logger };
  const replica = new Replica(options);
  const changes = new Changes({ ...options, replica });
  onTestFinished(() => {
    changes.stop();
    replica.stop();
  });
  await replica.loaded();
  return (path: string, query = "value=x", client = { cancelled: false }) =>
    changes.make(readKeyRequest({ method: "PUT", path }, new Form([query]), 0), client);
}

test("waiting changes are dropped once their client has gone or their time is up", async () => {
  let sent = 0;
  const txn: V2Access["txn"] = (request) => {
    sent++;
    return access.txn(request);
  };
  // Each transaction takes 60 ms, and nothing else takes any time.
  const clock = { ...nodeClock, nowMs: () => sent * 60 };
  const put = await writerWith({ txn, requestTimeoutMs: 30 }, clock);
  const gone = { cancelled: false };
  const responses = Promise.allSettled([put("/key"), put("/gone", "", gone), put("/key")]);
  gone.cancelled = true;
  expect((await responses).slice(1)).toMatchObject([
    { reason: { message: "context canceled" } },
    { reason: { message: "etcdserver: request timed out" } },
  ]);
  expect(sent).toBe(1);
});

test("once clients give up in the queue, a retry need not wait behind all older changes", async () => {
  const put = await writerWith({});
  const gone = { cancelled: false };
  const first = Promise.allSettled([put("/key"), put("/gone", "", gone)]);
  // Changes of one key can't share a transaction.
  const older = Array.from({ length: 10 }, () => put("/key"));
  gone.cancelled = true;
  const retry = await put("/key");
  const indexes = (await Promise.all(older)).map(({ node }) => node.modifiedIndex!);
  expect(indexes.filter((index) => index < retry.node.modifiedIndex!)).toHaveLength(1);
  await first;
});

test("a batch that a client leaves is dropped by the member, and written without it", async () => {
  const leaving = { cancelled: false };
  const txn: V2Access["txn"] = (request, waiter) => {
    leaving.cancelled = true;
    return access.txn(request, waiter);
  };
  const put = await writerWith({ txn });
  expect(await Promise.allSettled([put("/a"), put("/b", "", leaving), put("/c")])).toMatchObject([
    { value: { node: { modifiedIndex: 1 } } },
    { reason: { message: "context canceled" } },
    { value: { node: { modifiedIndex: 2 } } },
  ]);
});

test("a far member has its changes and refusals while a near one writes all the time", async () => {
  const near = await writerWith({});
  const far = await writerWith({
    txn: (request) => delay(20).then(() => access.txn(request)),
    range: (request) => delay(20).then(() => access.range(request)),
  });
  let isOver = false;
  const busy = (async () => {
    while (!isOver) await near("/busy");
  })();
  try {
    for (let i = 0; i < 3; i++) expect((await far("/lock")).action).toBe("set");
    await expect(far("/lock", "prevExist=false")).rejects.toMatchObject({ status: 412 });
  } finally {
    isOver = true;
    await busy;
  }
});
