import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { type Proposals, SentProposals } from "./sent-proposals.js";

const BYTES = 16_000;

function proposal(id: number): Proposals {
  return { ids: [id], data: [Buffer.allocUnsafeSlow(BYTES)], bytes: BYTES };
}

function keeping(count: number): SentProposals {
  return new SentProposals({ isPending: () => true, bytesMax: count * BYTES });
}

test("proposals are found by their entries while they are kept, also when repeated", () => {
  const sent = keeping(3);
  const all = [0, 1, 2, 3].map(proposal);
  const found = () =>
    all.map(({ data }) => sent.find([{ type: 0, term: 0, index: 0, data: data[0]! }])?.ids[0]);
  for (const [term, each] of all.entries()) sent.add(each, term);
  expect(found()).toEqual([undefined, 1, 2, 3]);
  sent.add(sent.takeBefore(3)[0]!, 3);
  expect(found()).toEqual([undefined, 1, undefined, 3]);
  sent.forget();
  sent.add(all[2]!, 3);
  expect(found()).toEqual([undefined, undefined, 2, undefined]);
});

test("their data is freed without a full garbage collection", () => {
  setFlagsFromString("--expose-gc");
  const bytesAfter = (collection: string) => {
    for (let i = 0; i < 3; i++) runInNewContext(collection);
    return process.memoryUsage().arrayBuffers;
  };
  const sent = keeping(20);
  const before = bytesAfter("gc()");
  for (let id = 0; id < 1_000; id++) sent.add(proposal(id), 1);
  expect(bytesAfter("gc({ type: 'minor' })") - before).toBeLessThan(4 * sent.bytes);
});
