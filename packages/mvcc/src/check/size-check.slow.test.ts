import { type FastView, loadEngine } from "@kvorum/backends";
import { snapshotStream } from "@kvorum/backends/boltfile";
import { recordStream } from "@kvorum/backends/recordstream";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { BufferedBackend } from "../buffer/buffered-backend.ts";
import { encodeRevisionKey } from "../record/revision-key.ts";
import { checkedView } from "./size-check.ts";

/** Three records each, so that batches and blocks of sizes end amid a revision. */
const REVISIONS = 3_000;
const VALUE = Buffer.from("value");

async function filled(engine: string) {
  const directory = scratchDirectory("checked");
  const backend = await (await loadEngine(engine)).open({ directory });
  const onFault = (error: unknown) => expect.unreachable(String(error));
  const buffered = new BufferedBackend({ backend, clock: nodeClock, onFault });
  onTestFinished(() => buffered.close());
  const put = (main: number) => {
    for (const sub of [0, 1, 2]) buffered.putRecord(main, sub, VALUE, sub === 2);
  };
  for (let main = 1; main <= REVISIONS; main++) put(main);
  await buffered.flush();
  const lose = (main: number, sub: number) =>
    backend.commit([
      { bucket: "key", key: encodeRevisionKey(main, sub, sub === 2), value: undefined },
    ]);
  const view = () => checkedView(buffered.sizes, () => buffered.view());
  return { backend, buffered, put, lose, view };
}

async function drain(parts: AsyncIterable<unknown>): Promise<string> {
  for await (const _ of parts);
  return "whole";
}

/** What a scan, a record stream and the pages of a snapshot come to. */
async function outcomes(view: FastView): Promise<string[]> {
  const request = { pageSize: 4_096, rootPage: undefined, memory: { takeSpare: () => [] } };
  const pages = async () => drain(view.pages?.(request) ?? (await snapshotStream(view)).chunks);
  const reads = [drain(view.scan("key")), drain(recordStream(view).chunks), pages()];
  return Promise.all(reads.map((read) => read.catch(String))).finally(() => view.close());
}

const ONE_LOST = Array(3).fill(
  expect.stringMatching(/has lost 1 of .*; repair or replace this member/),
);

describe.each(["memory", "lmdb", "leveldb", "sqlite"])("on %s", (engine) => {
  test.each([
    [1, 0],
    [1_366, 1],
    [REVISIONS, 2],
  ])("the loss of record %i.%i fails every way of reading", async (main, sub) => {
    const { lose, view } = await filled(engine);
    await lose(main, sub);
    expect(await outcomes(await view())).toEqual(ONE_LOST);
  });

  test("puts and deletions around the view's moment are no loss", async () => {
    const { buffered, put, view } = await filled(engine);
    buffered.deleteRecord(1, 0, false);
    const opening = view();
    put(REVISIONS + 1);
    buffered.deleteRecord(2, 0, false);
    const opened = await opening;
    put(REVISIONS + 2);
    buffered.deleteRecord(3, 0, false);
    expect(await outcomes(opened)).toEqual(["whole", "whole", "whole"]);
  });

  test("puts and deletions around the view's creation hide no loss", async () => {
    const { buffered, put, lose, view } = await filled(engine);
    await lose(REVISIONS, 0);
    const opening = view();
    put(REVISIONS + 1);
    const opened = await opening;
    buffered.deleteRecord(REVISIONS - 1, 0, false);
    expect(await outcomes(opened)).toEqual(ONE_LOST);
  });
});

test("a record of another size fails a scan of any range that has it", async () => {
  const { backend, view } = await filled("memory");
  const key = encodeRevisionKey(10, 1);
  await backend.commit([{ bucket: "key", key, value: Buffer.from("another") }]);
  const opened = await view();
  const scan = opened.scan("key", { start: key, end: encodeRevisionKey(11, 0) });
  await expect(drain(scan)).rejects.toThrow("revision 10.1 has 24 bytes instead of 22");
  await opened.close();
});

test("a range fails before the batch with the gap, and only if it has the gap", async () => {
  const { lose, view } = await filled("memory");
  await lose(10, 1);
  const opened = await view();
  const scan = (start: Buffer, end: Buffer) => opened.scan("key", { start, end });
  expect(await drain(scan(encodeRevisionKey(5, 0), encodeRevisionKey(10, 1)))).toBe("whole");
  expect(await drain(scan(encodeRevisionKey(10, 2), encodeRevisionKey(20, 0)))).toBe("whole");
  const first = scan(encodeRevisionKey(5, 0), encodeRevisionKey(20, 0))[Symbol.asyncIterator]();
  await expect(first.next()).rejects.toThrow("revisions 5 to 19");
  await opened.close();
});
