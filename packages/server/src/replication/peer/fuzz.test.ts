import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { WireError } from "@kvorum/api";
import { FUZZ_TIMEOUT_MS, fuzz, type Mutator } from "@kvorum/base/testing";
import { type Entry, entryBytes, type Message, MessageType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { createStreamDecoder } from "./codec/create-stream-codec.ts";
import { membersToJson, parseMembers } from "./codec/members-json.ts";
import { decodeMessage, encodeEntry, messageToBytes } from "./codec/message-codec.ts";
import type { StreamKind } from "./codec/stream-codec.ts";
import { SnapshotBody } from "./http/handlers/snapshot-body.ts";
import { readBody } from "./http/http-call.ts";
import { peerLimits } from "./limits.ts";
import { PeerError } from "./peer-error.ts";
import { appendOf, randomMessage } from "./testing/messages.ts";

// What follows a snapshot's message is fuzzed in the package backends: boltfile/ and recordstream/.

const PARSERS: Record<string, (mutator: Mutator) => unknown> = {
  "message stream": (mutator) => {
    const frames = mutator.some(5, () => framed(mutator, messageBytes(mutator)));
    readStream(mutator, "message", frames);
  },
  "msgapp stream": (mutator) => {
    const frames = mutator.some(6, () => appendFrame(mutator));
    readStream(mutator, "msgapp", frames);
  },
  pipeline: async (mutator) => {
    const body = await readBody(requestOf(mutator, messageBytes(mutator)), 100_000);
    checkMessage(decodeMessage(body));
  },
  snapshot: async (mutator) => {
    const head = framed(mutator, messageBytes(mutator, MessageType.Snap));
    const sent = Buffer.concat([head, mutator.noise(200)]);
    const body = new SnapshotBody(requestOf(mutator, sent));
    const message = await body.readHead(peerLimits.snapshotMessageBytesMax);
    checkMessage(decodeMessage(message));
    const rest: Buffer[] = [];
    for await (const chunk of body.db()) rest.push(chunk);
    expect(Buffer.concat(rest)).toEqual(sent.subarray(8 + message.length));
  },
  members: (mutator) => {
    const member = { id: 7n, name: "a", isLearner: true, peerUrls: ["http://a:1"], clientUrls: [] };
    const json = JSON.stringify(mutator.json(JSON.parse(membersToJson([member, member]))));
    const text = mutator.oneIn(3) ? mutator.bytes(Buffer.from(json)).toString() : json;
    for (const { id } of parseMembers(text)) expect(id).toBe(BigInt.asUintN(64, id));
  },
};

test("what a peer sends is decoded or refused", { timeout: FUZZ_TIMEOUT_MS }, async () => {
  const outcomes = await fuzz({
    name: "peer codecs",
    inputs: 2_000,
    async run(mutator, count) {
      const [name, parse] = mutator.pick(Object.entries(PARSERS));
      try {
        await parse(mutator);
        count(`${name}: decoded`);
      } catch (error) {
        if (!(error instanceof PeerError || error instanceof WireError)) throw error;
        count(`${name}: ${error.cause instanceof SyntaxError ? "no JSON" : error.message}`);
      }
    },
  });
  for (const name of Object.keys(PARSERS)) expect(outcomes).toContain(`${name}: decoded`);
  for (const outcome of ["limit exceeded", "number above"]) expect(outcomes).toContain(outcome);
});

/** Whatever the chunks, a stream must give the same messages, and fail or not. */
function readStream(mutator: Mutator, kind: StreamKind, frames: readonly Buffer[]): void {
  const whole = Buffer.concat(frames);
  const bytes = mutator.oneIn(8) ? mutator.bytes(whole) : whole;
  const read = (chunks: readonly Buffer[]) => {
    const decoder = createStreamDecoder(kind, { local: 2n, remote: 1n });
    const messages: Message[] = [];
    let error: unknown;
    try {
      for (const chunk of chunks) decoder.push(chunk, messages);
    } catch (thrown) {
      error = thrown;
    }
    return { encoded: Buffer.concat(messages.map(checkMessage)), error };
  };
  const [atOnce, inChunks] = [read([bytes]), read(mutator.chunks(bytes))];
  expect([inChunks.encoded, !inChunks.error]).toEqual([atOnce.encoded, !atOnce.error]);
  if (atOnce.error) throw mutator.pick([atOnce, inChunks]).error;
}

/** Raft relies on exact numbers, and may forward a message. @returns the message, encoded again */
function checkMessage(message: Message): Buffer {
  const { term, logTerm, index, commit, rejectHint, entries, snapshot } = message;
  const positions = snapshot === undefined ? entries : [...entries, snapshot.metadata];
  const numbers = positions.flatMap((each) => [each.term, each.index]);
  for (const number of [term, logTerm, index, commit, rejectHint].concat(numbers)) {
    if (!Number.isSafeInteger(number) || number < 0) throw new Error(`decoded ${number}`);
  }
  return messageToBytes(message);
}

function messageBytes(mutator: Mutator, type?: Message["type"]): Buffer {
  let message = randomMessage(mutator);
  while (type === MessageType.Snap && message.snapshot === undefined)
    message = randomMessage(mutator);
  let bytes = messageToBytes({ ...message, type: type ?? message.type });
  for (let changes = mutator.below(3); changes > 0; changes--) bytes = mutator.protobuf(bytes);
  return bytes;
}

function appendFrame(mutator: Mutator): Buffer {
  if (mutator.oneIn(8)) return Buffer.of(0);
  const append = appendOf({ term: 2, index: mutator.below(9) }, { count: mutator.below(5) });
  if (mutator.oneIn(2)) {
    const bytes = mutator.protobuf(messageToBytes(append));
    return Buffer.concat([Buffer.of(2), framed(mutator, bytes)]);
  }
  const entryFrame = (entry: Entry) => {
    const bytes = Buffer.alloc(entryBytes(entry));
    encodeEntry(entry, bytes, 0);
    return framed(mutator, mutator.oneIn(6) ? mutator.protobuf(bytes) : bytes);
  };
  const { entries, commit } = append;
  const head = [Buffer.of(1), uint64(mutator, entries.length)];
  return Buffer.concat([...head, ...entries.map(entryFrame), uint64(mutator, commit)]);
}

function framed(mutator: Mutator, bytes: Buffer): Buffer {
  return Buffer.concat([uint64(mutator, bytes.length), bytes]);
}

/** A length, a count or an index, which is wrong now and then. */
function uint64(mutator: Mutator, valid: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(mutator.oneIn(15) ? mutator.integer(BigInt(valid)) : BigInt(valid));
  return bytes;
}

function requestOf(mutator: Mutator, body: Buffer): IncomingMessage {
  return Readable.from(mutator.chunks(body)) as IncomingMessage;
}
