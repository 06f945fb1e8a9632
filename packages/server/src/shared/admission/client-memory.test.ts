import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { serverLimits } from "../limits.ts";
import type { LogFields } from "../observe/logger.ts";
import { recordingLogger } from "../observe/testing/recording-logger.ts";
import { ClientMemory, HOLDINGS, type Holding } from "./client-memory.ts";
import { Holders } from "./holders.ts";

const BUDGET_BYTES = 16_000;

function memoryOf() {
  const clock = new SimulatedClock();
  const lines: LogFields[] = [];
  const logger = recordingLogger((_level, _message, fields) => lines.push(fields));
  const memory = new ClientMemory(BUDGET_BYTES, { clock, logger });
  const holders = new Map(HOLDINGS.map((kind) => [kind, new Holders()]));
  for (const [kind, ofKind] of holders) memory.track(kind, { holders: ofKind });
  /** Takes one byte at a time until it is refused or has `bytesMax`. @returns the bytes taken */
  const take = (kind: Holding, client: string, bytesMax = Number.POSITIVE_INFINITY) => {
    let bytes = 0;
    for (; bytes < bytesMax && memory.admits(kind, client, 1); bytes++) {
      holders.get(kind)!.add(client, 1);
    }
    return bytes;
  };
  return { memory, clock, lines, take };
}

test("a sole client may fill the budget, and then gets a sixteenth of each other kind", () => {
  const { take } = memoryOf();
  take("leases", "ann", 6_000);
  expect([take("watchers", "ann"), take("leases", "ann")]).toEqual([10_000, 0]);
  expect([take("connections", "ann"), take("calls", "ann")]).toEqual([1_000, 1_000]);
});

test.each(HOLDINGS)("after a leak of all kinds, beginning with %s, others are served", (first) => {
  const { take } = memoryOf();
  for (const kind of [first, ...HOLDINGS]) take(kind, "leaker");
  expect(HOLDINGS.map((kind) => take(kind, "ann", 50))).toEqual([50, 50, 50, 50]);
  expect(HOLDINGS.map((kind) => take(kind, "leaker"))).toEqual([0, 0, 0, 0]);
});

test("each further leaker leaves most of the reserve, and all of them can't exceed it", () => {
  const { memory, take } = memoryOf();
  expect(["a", "b", "c"].map((client) => take("leases", client))).toEqual([16_000, 800, 640]);
  for (let i = 0; i < 100; i++) take("leases", `${i}`);
  expect(memory.usedBytes("leases")).toBeLessThanOrEqual(BUDGET_BYTES * 1.25);
});

test("the log names the client that holds most, once a minute as a warning and as a refusal", () => {
  const { clock, lines, take } = memoryOf();
  take("leases", "ann", 10);
  take("watchers", "ann", 100);
  take("leases", "leaker", 12_000);
  expect(lines).toEqual([]);
  take("leases", "leaker");
  take("leases", "leaker");
  clock.advance(serverLimits.refusalReportMs);
  take("leases", "leaker");
  const largest = { "largest-client": "leaker", "largest-client-holds": "leases" };
  expect(lines).toMatchObject([largest, largest, largest]);
  expect(lines.map(({ refusing }) => refusing)).toEqual([undefined, "leases", "leases"]);
});

test("leases that other members have granted leave the reserve to this member's clients", () => {
  const { memory, take } = memoryOf();
  let leaseBytes = 0;
  memory.track("leases", { holders: new Holders(), usedBytes: () => leaseBytes });
  take("watchers", "ann", 8_000);
  leaseBytes = BUDGET_BYTES;
  expect(["ann", "bob", "eve"].map((client) => take("watchers", client))).toEqual([0, 800, 640]);
  expect(memory.admits("leases", "joe", 1)).toBe(true);
  // Leases outlast restarts and are on all members, so their own bound stays.
  leaseBytes = BUDGET_BYTES * 1.25;
  expect([memory.admits("leases", "joe", 1), take("watchers", "joe")]).toEqual([false, 512]);
  leaseBytes = BUDGET_BYTES / 2;
  expect(take("watchers", "tim")).toBe(409);
});
