import { nodeClock } from "@kvorum/base/node";
import type { UnaryCall } from "@kvorum/grpc";
import { afterEach, expect, test } from "vitest";
import { ask, begin, RANGE, serve, stopServing, WATCH } from "./testing/served-gateway.ts";

afterEach(stopServing);

const PATH = "/v3/kv/range";
const EMPTY = new Uint8Array(0);
const bodyOf = (bytes: number) => JSON.stringify({ key: Buffer.alloc(bytes).toString("base64") });

/** No periodic timer fires, so nothing is admitted without room. */
function clockOf(nowMs: () => number) {
  return Object.assign(Object.create(nodeClock), { nowMs, every: () => ({ clear() {} }) });
}

/**
 * Keeps the calls of large requests, and responds to the others. Two bodies of 150 kB fill its
 * room.
 */
async function serveKeeping(): Promise<UnaryCall[]> {
  const kept: UnaryCall[] = [];
  await serve(
    {
      [RANGE]: {
        unary: (call, { length }) => (length > 100_000 ? kept.push(call) : call.respond(EMPTY)),
      },
    },
    { clock: clockOf(() => 0), messageBytesMax: 200_000, limits: { uploadsBytesMax: 400_000 } },
  );
  return kept;
}

test("large bodies wait for the responses before them, and smaller ones pass", async () => {
  const kept = await serveKeeping();
  const responses = Array.from({ length: 6 }, () => ask(PATH, bodyOf(150_000)));
  for (let round = 0; round < 3; round++) {
    await expect.poll(() => kept.length).toBeGreaterThan(1);
    expect((await ask(PATH, bodyOf(30_000))).status).toBe(200);
    expect(kept).toHaveLength(2);
    for (const call of kept.splice(0)) call.respond(EMPTY);
  }
  expect((await Promise.all(responses)).map(({ status }) => status)).toEqual(Array(6).fill(200));
});

test("a body that is refused, or whose deadline passes in the queue, keeps no budget", async () => {
  const kept = await serveKeeping();
  expect((await ask(PATH, bodyOf(400_000))).status).toBe(429);
  for (let round = 0; round < 2; round++) {
    const responses = [ask(PATH, bodyOf(150_000)), ask(PATH, bodyOf(150_000))];
    await expect.poll(() => kept.length).toBe(2);
    expect((await ask(PATH, bodyOf(150_000), { "grpc-timeout": "100m" })).status).toBe(504);
    expect(kept).toHaveLength(2);
    for (const call of kept.splice(0)) call.respond(EMPTY);
    await Promise.all(responses);
  }
});

test("a request whose client left while it waited is not run", async () => {
  const kept = await serveKeeping();
  const responses = [ask(PATH, bodyOf(150_000)), ask(PATH, bodyOf(150_000))];
  await expect.poll(() => kept.length).toBe(2);
  for (const bytes of [150_000, 190_000]) {
    const { sent, response } = begin(PATH);
    sent.end(bodyOf(bytes), () => sent.destroy());
    await expect(response).rejects.toThrow("socket hang up");
  }
  await ask(PATH, "{}");
  for (const call of kept.splice(0)) call.respond(EMPTY);
  await Promise.all([...responses, ask(PATH, bodyOf(90_000))]);
  for (let turn = 0; turn < 10; turn++) await ask(PATH, "{}");
  expect(kept).toHaveLength(0);
});

test("bodies that take long to convert get a turn each, and end behind their messages", async () => {
  let nowMs = 0;
  let inTurn = 0;
  let inTurnMax = 0;
  await serve(
    {
      [WATCH]: {
        stream: (call) => {
          call.onMessage = () => {
            nowMs += 100;
            inTurnMax = Math.max(inTurnMax, ++inTurn);
            setImmediate(() => inTurn--);
            call.write(EMPTY);
          };
          call.onHalfClose = () => call.end();
        },
      },
    },
    { clock: clockOf(() => nowMs), messageBytesMax: 200_000 },
  );
  // The second round finds its connections open, so that all bodies arrive together.
  for (let round = 0; round < 2; round++) {
    const responses = Array.from({ length: 20 }, () =>
      ask("/v3/watch", `{"create_request":${bodyOf(9_000)}}`),
    );
    for (const { body } of await Promise.all(responses)) expect(body).toContain('"result"');
  }
  expect(inTurnMax).toBeLessThanOrEqual(2);
});
