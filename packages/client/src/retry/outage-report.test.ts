import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, onTestFinished, test } from "vitest";
import { Client } from "../client.ts";
import { breakStream, headerAt, startFakeServer } from "../test-support.ts";

test.each(["it responds", "the client is closed"])(
  "a watch that stays down is reported until %s",
  async (end) => {
    let isUp = false;
    const { endpoint, stop } = await startFakeServer({
      watch(stream) {
        stream.on("error", () => undefined);
        if (!isUp) return breakStream(stream);
        stream.on("data", ({ requestUnion }) => {
          if (requestUnion.$case !== "createRequest") return;
          const created = {
            header: headerAt(1),
            created: true,
            watchId: requestUnion.value.watchId,
          };
          stream.write(etcdserverpb.WatchResponse.create(created));
          const events = [{ kv: { key: Buffer.from("k"), modRevision: 2 } }];
          stream.write(etcdserverpb.WatchResponse.create({ ...created, created: false, events }));
        });
      },
    });
    onTestFinished(stop);
    const clock = new SimulatedClock();
    const warnings: string[] = [];
    const client = new Client({ endpoints: [endpoint], clock, onWarning: (w) => warnings.push(w) });
    onTestFinished(() => client.close());
    const advanceUntil = (isDone: () => boolean) => {
      const step = () => {
        clock.advance(5_000);
        return isDone();
      };
      return expect.poll(step, { interval: 5 }).toBe(true);
    };
    let hasEvent = false;
    client
      .watch("k")
      .changes()
      .next()
      .then(() => (hasEvent = true), String);
    await advanceUntil(() => warnings.length === 2);
    expect(warnings[0]).toMatch(/^the Watch stream has been down for 5 s, retrying: ./);
    expect(warnings[1]).toContain("for 65 s");
    isUp = true;
    if (end === "it responds") await advanceUntil(() => hasEvent);
    else client.close();
    warnings.length = 0;
    clock.advance(120_000);
    expect(warnings).toEqual([]);
  },
);
