import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { type Message, MessageType } from "@kvorum/raft";
import { expect, onTestFinished, test } from "vitest";
import { messageToBytes } from "../codec/message-codec.ts";
import { requestHeaders } from "../http/peer-headers.ts";
import { peerLimits } from "../limits.ts";
import { messageOf } from "../testing/messages.ts";
import { areConnected, TEST_CLUSTER_ID, TestCluster } from "../testing/test-cluster.ts";
import { NumberedProposals, ProposalReceipts } from "./numbered-proposals.ts";

const proposalOf = (...texts: string[]) =>
  messageOf({
    type: MessageType.Prop,
    term: 1,
    entries: texts.map((text) => ({ type: 0, term: 0, index: 0, data: Buffer.from(text) })),
  });
const textsOf = (messages: readonly Message[]) =>
  messages.flatMap(({ entries }) => entries.map(({ data }) => `${data}`));

function connect(receipts = new ProposalReceipts(), receipt = receipts.receipt) {
  const settled = new Set<string>();
  const sender = new NumberedProposals({
    keepsProposal: ({ entries }) => entries.some(({ data }) => !settled.has(`${data}`)),
    awaitedEntries: ({ entries }) => entries.filter(({ data }) => !settled.has(`${data}`)),
  });
  sender.resume(receipt);
  return { sender, receipts, settled };
}

test("each proposal is admitted once, whatever is lost, late or repeated", () => {
  const prng = createPrng(testSeed());
  const { sender, receipts, settled } = connect();
  const texts = Array.from({ length: 2_000 }, (_, i) => `${i}`);
  const dials = [receipts.receipt];
  const onTheirWay: Message[] = [];
  const admitted: Message[] = [];
  const arrive = (message: Message) => receipts.admits(message) && admitted.push(message);
  for (const text of texts) {
    onTheirWay.push(sender.number(proposalOf(text)));
    dials.push(receipts.receipt);
    if (prng.below(20) === 0) onTheirWay.push(...sender.resume(dials[prng.below(dials.length)]!));
    if (prng.below(50) === 0) for (const each of textsOf(admitted)) settled.add(each);
    const taken = onTheirWay.splice(prng.below(onTheirWay.length), prng.below(10));
    if (prng.below(3) > 0) taken.forEach(arrive);
  }
  [...sender.resume(receipts.receipt), ...onTheirWay].forEach(arrive);
  expect(textsOf(admitted).sort()).toEqual(texts.sort());
});

test("only awaited entries are repeated, on every new stream", () => {
  const { sender, receipts, settled } = connect();
  const { index } = sender.number(proposalOf("given up", "a"));
  sender.number(proposalOf("applied"));
  settled.add("given up").add("applied");
  const repeated = [{ ...proposalOf("a"), index }];
  expect(sender.resume(receipts.receipt)).toEqual(repeated);
  expect(sender.resume(receipts.receipt)).toEqual(repeated);
});

test("settled proposals are not kept", () => {
  const { sender, receipts, settled } = connect();
  sender.number(proposalOf("a"));
  settled.add("a");
  sender.number(proposalOf("b"));
  settled.clear();
  expect(textsOf(sender.resume(receipts.receipt))).toEqual(["b"]);
});

test.each([
  { to: "a restarted receiver", receipt: new ProposalReceipts().receipt, numbers: true },
  { to: "etcd", receipt: "", numbers: false },
  { to: "an unreadable receipt", receipt: "x -1", numbers: false },
])("nothing is repeated to $to", ({ receipt, numbers }) => {
  const { sender } = connect();
  sender.number(proposalOf("a"));
  expect([sender.resume(receipt), sender.resume(receipt)]).toEqual([[], []]);
  expect(sender.number(proposalOf("b")).index > 0).toBe(numbers);
});

test("a restarted sender goes on after the numbers that the receiver knows", () => {
  const { sender, receipts } = connect();
  receipts.admits(sender.number(proposalOf("a")));
  const { receipt } = receipts;
  receipts.admits(sender.number(proposalOf("posted during the dial")));
  expect(receipts.admits(connect(receipts, receipt).sender.number(proposalOf("b")))).toBe(true);
});

test("a proposal that is too old to be remembered is dropped", () => {
  const receipts = new ProposalReceipts();
  const admits = (index: number) => receipts.admits({ ...proposalOf("a"), index });
  expect([1, 1 + peerLimits.proposalsRememberedMax, 1].map(admits)).toEqual([true, true, false]);
});

test("other messages, and proposals without a term, pass as they are", () => {
  const { sender, receipts } = connect();
  const promise = messageOf({ type: MessageType.AppResp, term: 1, index: 7 });
  for (const message of [promise, { ...proposalOf("a"), term: 0 }]) {
    expect(sender.number(message)).toBe(message);
    expect([receipts.admits(message), receipts.admits(message)]).toEqual([true, true]);
  }
});

test("a post that comes after its repetition on a stream is dropped", async () => {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.stop());
  const [follower, leader] = [await cluster.start({ id: 1n }), await cluster.start({ id: 2n })];
  cluster.introduce([follower, leader]);
  await expect.poll(() => areConnected([follower, leader])).toBe(true);
  follower.transport.send([{ ...proposalOf("a"), from: 1n, to: 2n }]);
  const { stepped } = leader.host;
  await expect.poll(() => stepped.length).toBe(1);
  const { status } = await fetch(`${leader.url}/raft`, {
    method: "POST",
    headers: requestHeaders({
      memberId: 1n,
      clusterId: TEST_CLUSTER_ID,
      ownPeerUrls: [],
      takesRecords: false,
      fileForm: undefined,
    }),
    body: Uint8Array.from(messageToBytes(stepped[0]!)),
  });
  expect([status, textsOf(stepped)]).toEqual([204, ["a"]]);
});
