import { scratchDirectory } from "@kvorum/base/testing";
import { expect, it } from "vitest";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { findWorkloads } from "../workloads/catalogue.ts";
import { runEndpoints } from "./run-endpoints.ts";
import { endpointUsage, findEndpoint } from "./servers/endpoint.ts";
import { startHost, stopHost } from "./servers/host.ts";
import { kvorumTarget } from "./servers/target.ts";
import { settingsOf } from "./settings.ts";

it("compares running servers, which tell themselves what they use", async () => {
  const directory = scratchDirectory("endpoints");
  const target = await kvorumTarget("memory");
  const host = await startHost(target, { directory, members: 1, identity: undefined });
  try {
    const [{ endpoint: address }] = host.members as [(typeof host.members)[0]];
    const access = { addresses: [address], tls: undefined };
    const endpoints = [
      await findEndpoint(access, { name: "old", isReference: true }),
      await findEndpoint(access, { name: address, isReference: false }),
    ];
    const { targets, runs, failures } = await runEndpoints(
      {
        kind: "compare",
        command: "a test",
        rounds: 1,
        isSecure: false,
        targets: endpoints.map((one) => one.target),
        settings: settingsOf([1], findWorkloads(["txn-put"])),
        load: { ...DEFAULT_LOAD, connections: 2, keyCount: 50, warmupSeconds: 0, seconds: 0.2 },
        isInterrupted: () => false,
        onStep: () => undefined,
      },
      { endpoints },
    );
    expect(failures).toEqual([]);
    expect(targets.map(({ name, isReference }) => [name, isReference])).toEqual([
      ["old", true],
      [address, false],
    ]);
    expect(targets[0]!.version).toMatch(/^3\.\d+\.\d+$/);
    const total = await endpointUsage(address, undefined);
    for (const { cpuSeconds, rssBytes, result, timeSpent, putBytes } of runs) {
      expect(result.errors).toEqual({});
      expect(cpuSeconds).toBeGreaterThan(0);
      expect(cpuSeconds).toBeLessThan(total.cpuSeconds!);
      expect(rssBytes).toBeGreaterThan(1e6);
      expect(timeSpent).toMatchObject({ eventLoop: undefined, getShare: expect.any(Number) });
      expect(timeSpent!.throttledShare).toBeGreaterThanOrEqual(0);
      expect(timeSpent!.commits!.count).toBeGreaterThan(0);
      expect(putBytes).toBe(result.writes * (DEFAULT_LOAD.keyBytes + DEFAULT_LOAD.valueBytes));
    }
    expect(runs).toHaveLength(2);
  } finally {
    await stopHost(host);
  }
});
