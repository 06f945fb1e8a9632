import { SimulatedClock, utf8, utf8Text } from "@kvorum/base";
import { expect, test } from "vitest";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import type { PutWatch, V2Access } from "./access.ts";
import { v2Limits } from "./limits.ts";
import { EVENTS, INDEX } from "./records.ts";
import { Replica } from "./replica.ts";

/** A replica that has begun to read the content when a change is made. */
function lateReplica(clock: SimulatedClock): Replica {
  let index = 8;
  const access = {
    standing: () => ({ isAuthEnabled: false }),
    async range({ serializable }: { serializable?: boolean }) {
      const kvs = [{ key: utf8(INDEX), value: utf8(`${index}`) }];
      if (serializable) await new Promise<void>((resolve) => clock.after(100, resolve));
      return { header: { revision: 1 }, kvs, more: false };
    },
    watchPuts: ({ signal }: PutWatch) =>
      new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
  } as unknown as V2Access;
  const replica = new Replica({ access, clock, logger: recordingLogger(() => {}) });
  index = 9;
  return replica;
}

test("a reading of the content that began before a change does not confirm it", async () => {
  const clock = new SimulatedClock();
  const replica = lateReplica(clock);
  const seen = replica.confirm(0).then(() => replica.basis.index);
  await clock.run(60_000);
  expect(await seen).toBe(9);
  replica.stop();
});

test("a stop confirms nothing", async () => {
  const replica = lateReplica(new SimulatedClock());
  const confirmed = replica.confirm(0);
  replica.stop();
  await expect(confirmed).rejects.toThrow("server stopped");
});

test("a start reads no more events than the history keeps", async () => {
  const value = "x".repeat(v2Limits.historyCharactersMax / 8);
  const read: number[] = [];
  const access = {
    standing: () => ({ isAuthEnabled: false }),
    async range({ key }: { key: Uint8Array }) {
      const modifiedIndex = Number(utf8Text(key).slice(EVENTS.length));
      const found = utf8Text(key).startsWith(EVENTS) && read.push(modifiedIndex) > 0;
      const kv = found
        ? { key, value: utf8(JSON.stringify({ node: { key: "/a", value, modifiedIndex } })) }
        : { key: utf8(INDEX), value: utf8("500") };
      return { header: { revision: 1 }, kvs: [kv], more: false };
    },
    watchPuts: ({ signal }: PutWatch) =>
      new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
  } as unknown as V2Access;
  const clock = new SimulatedClock();
  const replica = new Replica({ access, clock, logger: recordingLogger(() => {}) });
  await replica.confirm(0);
  expect(read).toEqual([500, 499, 498, 497, 496, 495, 494, 493]);
  replica.stop();
});
