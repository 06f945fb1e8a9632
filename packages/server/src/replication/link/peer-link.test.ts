import { createMemoryEngine } from "@kvorum/backends";
import { MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { afterEach, expect, test, vi } from "vitest";
import { bootOptions } from "../../boot/testing/boot-options.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import { PeerTransport } from "../peer/peer-transport.ts";
import { PeerLink, type PeerLinkOptions } from "./peer-link.ts";

afterEach(() => vi.restoreAllMocks());

const membersOf = (...ids: bigint[]) =>
  ids.map((id) => ({ id, peerUrls: [`unix:///no/member-${id}`] }) as unknown as ClusterMember);

test("a joining member keeps those it was told of while it replays older entries", async () => {
  const dropped = vi.spyOn(PeerTransport.prototype, "removePeer");
  const removed = new Set<bigint>();
  const link = new PeerLink({
    member: bootOptions({
      fs: new MemoryFileSystem(),
      dataDir: "/",
      engine: createMemoryEngine(),
      clock: new SimulatedClock(),
      advertisePeerUrls: [],
    }),
    id: 3n,
    donor: { stop: async () => {} },
    guard: { announce: () => "" },
    cluster: { id: 1n, isRemoved: (id: bigint) => removed.has(id) },
  } as unknown as PeerLinkOptions);
  link.connect(membersOf(1n, 4n));
  link.membersChanged(membersOf(1n, 2n));
  removed.add(2n);
  link.membersChanged(membersOf(1n));
  expect(dropped.mock.calls).toEqual([[2n]]);
  link.membersChanged(membersOf(1n, 3n));
  expect(dropped.mock.calls).toEqual([[2n]]);
  await link.stop();
});
