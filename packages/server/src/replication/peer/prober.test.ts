import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { SimulatedClock } from "@kvorum/base";
import { expect, onTestFinished, test } from "vitest";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { Dialer } from "./http/dialer.ts";
import { peerLimits } from "./limits.ts";
import { Prober, type ProberOptions } from "./prober.ts";
import { RecordingHost } from "./testing/recording-host.ts";

test("probes share a connection, and one that the far end just closes is no failure", async () => {
  const clock = new SimulatedClock();
  const seen = { connections: 0, probes: 0 };
  const server = createServer(({ socket }, response) => {
    if (++seen.probes === 3) socket.destroy();
    else response.end(JSON.stringify({ OK: true, Now: new Date(clock.wallMs()) }));
  }).on("connection", () => seen.connections++);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const lines: string[] = [];
  const prober = new Prober({
    peerId: 2n,
    local: { memberId: 1n, clusterId: 9n, ownPeerUrls: [] },
    history: new RecordingHost().history,
    clock,
    signal: new AbortController().signal,
    urls: [`http://127.0.0.1:${(server.address() as AddressInfo).port}`],
    dialer: new Dialer({ tls: undefined, clock, dialTimeoutMs: 600_000 }),
    logger: recordingLogger((_, message) => lines.push(message)),
    cells: { roundTripSeconds: { observe() {} } },
  } as unknown as ProberOptions);
  onTestFinished(() => {
    prober.stop();
    server.close().closeAllConnections();
  });
  const probed = async (expected: typeof seen) => {
    clock.advance(peerLimits.probeMs);
    await expect.poll(() => seen).toEqual(expected);
    // The response is in the socket by now, and is read within the next turns.
    for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
  };
  await probed({ connections: 1, probes: 1 });
  await probed({ connections: 1, probes: 2 });
  await probed({ connections: 2, probes: 4 });
  expect(lines).toEqual([]);
});
