import { testSeeds } from "@kvorum/base/testing";
import { describe, expect, it } from "vitest";
import { canNobodyLead } from "./testing/election-outlook.ts";
import { Environment } from "./testing/environment.ts";
import { runScript } from "./testing/script.ts";
import { Simulation, type SimulationOptions } from "./testing/simulation.ts";

/** KVORUM_SEED=<n> runs that seed alone. */
const seeds = testSeeds(30);

function simulate(seed: number, world: Omit<SimulationOptions, "seed" | "actions">): void {
  const simulation = new Simulation({ seed, actions: 3_000, ...world });
  try {
    simulation.run();
    const healed = simulation.heal(400);
    expect(healed, "rounds until a healed group responds").toBeDefined();
    if (!world.changesMembers) expect(healed).not.toBe("leaderless");
  } catch (cause) {
    const text = `KVORUM_SEED=${seed} breaks a guarantee: ${String(cause)}`;
    throw new Error(`${text}\n${simulation.describe()}`, { cause });
  }
}

/**
 * A run ends after its actions, however slow the machine is: a time-out would tell of the machine
 * alone.
 */
const UNTIMED = { timeout: 0 };

describe(`random runs from seed ${seeds[0]}`, () => {
  it("keeps Raft's guarantees with a fixed group", UNTIMED, () => {
    for (const seed of seeds) simulate(seed, { changesMembers: false });
  });

  it("keeps them while members come and go", UNTIMED, () => {
    for (const seed of seeds) simulate(seed, { changesMembers: true });
  });

  it("leaves nobody without entries where leaders forget what all hold", UNTIMED, () => {
    for (const seed of seeds) {
      simulate(seed, { changesMembers: false, trimsOnly: true });
    }
  });

  it("keeps them while old entries stand on the disk alone", UNTIMED, () => {
    for (const [i, seed] of seeds.entries()) {
      simulate(seed, { changesMembers: i % 2 === 0, loadedBytesMax: i % 20 });
    }
  });
});

describe("a leader that applied its own removal, and lost touch before it told so", () => {
  function hostsAfter(lastAct: string) {
    const environment = new Environment();
    const script = [
      "add-nodes 2",
      "campaign 1",
      "stabilize",
      "propose-conf-change 1 r1",
      "process-ready 1",
      "stabilize 2",
      lastAct,
      "stabilize 1",
      "deliver-msgs 2 drop",
      "restart 1",
      "stabilize 1",
    ];
    runScript(script.join("\n"), environment);
    return [...environment.hosts.values()];
  }

  it("leaves a group that nobody can lead, if its log is the longer one", () => {
    expect(canNobodyLead(hostsAfter("propose 1 a"))).toBe(true);
  });

  it("else still gives its vote", () => {
    expect(canNobodyLead(hostsAfter("status 1"))).toBe(false);
  });
});
