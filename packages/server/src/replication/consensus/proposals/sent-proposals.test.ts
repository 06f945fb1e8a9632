import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { type Proposals, SentProposals } from "./sent-proposals.ts";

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

// In a process of its own: after other tests V8 may allocate these objects in the old generation.
test("the data of sent proposals is freed without a full garbage collection", () => {
  const built = new URL("./sent-proposals.ts", import.meta.url);
  const script = `
    import { SentProposals } from "${built}";
    const bytesAfter = (...options) => {
      for (let i = 0; i < 3; i++) gc(...options);
      return process.memoryUsage().arrayBuffers;
    };
    const sent = new SentProposals({ isPending: () => true, bytesMax: 20 * ${BYTES} });
    const before = bytesAfter();
    for (let id = 0; id < 1_000; id++)
      sent.add({ ids: [id], data: [Buffer.allocUnsafeSlow(${BYTES})], bytes: ${BYTES} }, 1);
    console.log(String((bytesAfter({ type: "minor" }) - before) / sent.bytes));`;
  const args = ["--expose-gc", "--input-type=module", "--eval", script];
  expect(Number.parseFloat(execFileSync(process.execPath, args).toString())).toBeLessThan(4);
});
