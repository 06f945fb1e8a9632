import { BackendError } from "@kvorum/backends";
import { createPrng, type MemberId, pause, SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { type Donors, RepairExit, type RepairExitOptions } from "./repair-exit.ts";

const MINUTE_MS = 60_000;
const REPAIR_MS = 30_000;

/** Members that respond truthfully, and come back repaired some time after they exit. */
class Members {
  readonly clock = new SimulatedClock();
  readonly ids: MemberId[];
  readonly corrupt = new Map<MemberId, Error>();
  readonly down = new Set<MemberId>();
  readonly events: string[] = [];
  runningMin = Number.POSITIVE_INFINITY;

  constructor(count: number) {
    this.ids = Array.from({ length: count }, (_, i) => BigInt(i + 1));
  }

  damage(id: MemberId, given: Partial<RepairExitOptions> = {}, exitsForRepair = true): RepairExit {
    const { clock, corrupt, down } = this;
    corrupt.set(id, new Error("corrupt"));
    const onFault = (): void => {
      this.events.push(`${id} exits`);
      down.add(id);
      this.runningMin = Math.min(this.runningMin, this.ids.length - down.size);
      clock.after(REPAIR_MS, () => down.delete(id) && corrupt.delete(id));
    };
    const logger = recordingLogger((_, __, { reason }) => reason && this.events.push(`${reason}`));
    const exit = new RepairExit({
      id,
      member: { clock, logger, onFault, exitsForRepair },
      corruption: {
        get error() {
          return corrupt.get(id);
        },
      },
      voters: () => this.ids,
      // A member that has just exited may still count as connected.
      isConnected: () => true,
      askDonors: async () => this.responses(id),
      handOver: async () => {},
      ...given,
    });
    exit.begin();
    return exit;
  }

  responses(asker: MemberId): Donors {
    const others = this.ids.filter((id) => id !== asker && !this.down.has(id));
    const responses = new Map(
      others.map((id) => [id, this.corrupt.has(id) ? "corrupt" : "donor"] as const),
    );
    return { responses, isRepairable: [...responses.values()].includes("donor") };
  }
}

test.each([3, 5])(
  "all but one of %i members leave without ever losing the quorum",
  async (size) => {
    for (let seed = 1; seed <= 60; seed++) {
      const prng = createPrng(seed);
      const members = new Members(size);
      const { clock, ids } = members;
      const intact = ids[prng.below(size)];
      for (const id of ids.filter((each) => each !== intact)) {
        // A slow handover leaves time for others to act on responses that are no longer true.
        const handOver = () => pause(clock, prng.below(20_000));
        clock.after(prng.below(3) * prng.below(12_000), () => members.damage(id, { handOver }));
      }
      await clock.run(120 * MINUTE_MS);
      expect(members.runningMin, `seed ${seed}`).toBeGreaterThan(size / 2);
      expect([...members.corrupt.keys()], `seed ${seed}`).toEqual([]);
    }
  },
);

test.each([1, 2])("a member of a cluster of %i stays, and says why once", async (size) => {
  const members = new Members(size);
  members.damage(1n);
  await members.clock.run(10 * MINUTE_MS);
  expect(members.events).toEqual(["the other members would have no quorum"]);
});

test("a member stays until another is back, and a source is confirmed", async () => {
  const members = new Members(3);
  let hasSource = false;
  members.down.add(3n);
  members.damage(1n, {
    askDonors: async () => ({ ...members.responses(1n), isRepairable: hasSource }),
    handOver: async () => void members.events.push("hands over"),
  });
  await members.clock.run(10 * MINUTE_MS);
  hasSource = true;
  await members.clock.run(10 * MINUTE_MS);
  members.down.clear();
  await members.clock.run(MINUTE_MS);
  expect(members.events).toEqual([
    "no repair from another member is possible now",
    "the other members would have no quorum",
    "hands over",
    "1 exits",
  ]);
});

test("a member that nobody would restart, that stops or that is intact again doesn't exit", async () => {
  const members = new Members(7);
  members.damage(1n, {}, false);
  members.damage(2n).stop();
  members.damage(3n);
  members.corrupt.delete(3n);
  await members.clock.run(10 * MINUTE_MS);
  expect(members.events).toEqual([]);
});

test("a member stays for a bad sector, for which its start would repair nothing", async () => {
  const members = new Members(3);
  const corruption = { error: new BackendError("IO", "EIO: i/o error, read") };
  const exit = members.damage(1n, { corruption });
  await members.clock.run(5 * MINUTE_MS);
  exit.stop();
  expect(members.events).toEqual([expect.stringContaining("run kvorumutl repair")]);
});

test("a member exits for a corruption that it finds just after an earlier one was cleared", async () => {
  const members = new Members(3);
  const exit = members.damage(1n);
  await members.clock.run(1_000);
  members.corrupt.set(1n, new Error("corrupt again"));
  exit.begin();
  await members.clock.run(10 * MINUTE_MS);
  expect(members.events).toEqual(["1 exits"]);
});
