import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { ClientError } from "../client-error.ts";
import type { Call } from "../transport/call.ts";
import type { Channel } from "../transport/channel.ts";
import type { Connections } from "../transport/connections.ts";
import { hedged } from "./hedged.ts";

const TIMED_OUT = new ClientError("UNAVAILABLE", "etcdserver: request timed out");
const BUSY = new ClientError("RESOURCE_EXHAUSTED", "etcdserver: too many requests");
const NO_AUTH = new ClientError("FAILED_PRECONDITION", "etcdserver: authentication is not enabled");

/**
 * Hedges a call without a deadline over members that each respond or fail after so many ms; a
 * second response holds from 7 s on.
 */
async function outcomeOver(members: readonly (readonly [number, string | ClientError, string?])[]) {
  const clock = new SimulatedClock();
  const silent: unknown[] = [];
  const connections = {
    count: members.length,
    hasChoice: () => true,
    wasSilent: (channel: unknown) => silent.push(channel),
  } as unknown as Connections;
  const channels = members.map((_, at) => at as unknown as Channel);
  const attempt = async (call: Call): Promise<string> => {
    const at = channels.findIndex((channel) => !call.isBusy!(channel));
    call.channel = channels[at];
    const [waitMs, first, later = first] = members[at]!;
    const result = clock.nowMs() < 7_000 ? first : later;
    await new Promise<void>((resolve) => clock.after(waitMs, resolve));
    if (result instanceof ClientError) throw result;
    return result;
  };
  let outcome: unknown;
  const note = (ended: unknown) => {
    outcome = ended;
  };
  hedged({ dialDeadlineMs: 5_000 } as Call, { clock, connections }, attempt).then(note, note);
  while (outcome === undefined && clock.nowMs() < 60_000) {
    clock.advance(100);
    await new Promise(setImmediate);
  }
  return { outcome, silent };
}

test.each([2_500, 7_000])("a call ends when every member fails after %i ms", async (waitMs) => {
  const failing = [waitMs, TIMED_OUT] as const;
  expect((await outcomeOver([failing, failing, failing])).outcome).toBe(TIMED_OUT);
});

test("one late failure does not leave a call to a frozen member", async () => {
  const failing = [6_000, TIMED_OUT, "response"] as const;
  expect((await outcomeOver([failing, [90_000, "frozen"]])).outcome).toBe("response");
});

test("a busy member does not end the attempt at a slow one", async () => {
  const slow = [1_300, "response"] as const;
  expect(await outcomeOver([slow, [0, BUSY]])).toEqual({ outcome: "response", silent: [] });
});

test("a member that another's refusal has overtaken counts as silent", async () => {
  const frozen = [30_000, "response"] as const;
  expect(await outcomeOver([frozen, [0, NO_AUTH]])).toEqual({ outcome: NO_AUTH, silent: [0] });
});
