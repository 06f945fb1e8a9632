import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { peerLimits } from "../peer/limits.ts";
import type { RemoteCluster, Target } from "../peer/peer-client.ts";
import { PeerCheck, type PeerCheckOptions } from "./peer-check.ts";

const OURS = 0xan;
const THEIRS = 0xbn;

/** Who responds at a URL. One without an id is etcd, which runs without --join. */
type Responder = "empty" | Partial<RemoteCluster>;

/** Member 1 of three, which are recorded at p1, p2 and p3. */
function checking(
  changes: Readonly<Record<string, Responder | undefined>>,
  { advertised = "p1", hasStreams = false, isConnected = true } = {},
) {
  const members = [1n, 2n, 3n].map((id) => ({ id, peerUrls: [`p${id}`], clientUrls: [] }));
  const usual = members.map(({ id }) => [
    `p${id}`,
    { clusterId: OURS, responderId: id, responderUrls: id === 1n ? advertised : `p${id}` },
  ]);
  const responders: Record<string, Responder | undefined> = {
    ...Object.fromEntries(usual),
    ...changes,
  };
  const peerClient = {
    addressesOf: async () => [],
    async getPresence({ url }: Target) {
      const found = responders[url];
      if (found === "empty") return { $case: "empty" };
      if (found?.responderId === undefined) throw new Error("not found");
      return { $case: "running", value: found };
    },
    async getMembersAt({ url }: Target) {
      const found = responders[url];
      if (typeof found !== "object") throw new Error(`${url} is silent`);
      return { members, ...found };
    },
  };
  const clock = new SimulatedClock();
  const logged: string[] = [];
  const logger = recordingLogger((_, text, { remedy }) => logged.push(`${text}: ${remedy}`));
  const urls = { advertisePeerUrls: [advertised], joinUrls: ["p1", "p2", "p3", "p4"] };
  const check = new PeerCheck({
    member: { ...urls, clock, logger, peerClient },
    id: 1n,
    cluster: { id: OURS, members: () => members },
    isConnected: () => isConnected,
    hasAllStreams: () => hasStreams,
    signal: new AbortController().signal,
  } as unknown as PeerCheckOptions);
  return { check, clock, logged, responders };
}

test("nothing is reported of etcd members, or of a silent listed URL that is nobody's", async () => {
  const { check, logged } = checking({ p2: { clusterId: OURS } });
  expect(Object.values(await check.report()).flat()).toEqual([]);
  expect(logged).toEqual([]);
});

test.each<[string, Responder | undefined]>([
  ["p2 is silent", undefined],
  ["another member, 3, responds at p2", { clusterId: OURS, responderId: 3n }],
  ["a member of another cluster, b, responds at p2", { clusterId: THEIRS }],
])("a voter is unreachable in spite of open connections if %s", async (reason, p2) => {
  expect((await checking({ p2 }).check.report()).unreachableVoters).toEqual([{ id: 2n, reason }]);
});

test("a voter that responds is unreachable while Raft's messages don't pass", async () => {
  const { check } = checking({}, { isConnected: false });
  expect((await check.report()).unreachableVoters).toHaveLength(2);
});

test("an empty member at a listed URL is reported", async () => {
  expect((await checking({ p4: "empty" }).check.report()).emptyUrls).toEqual(["p4"]);
});

test.each<Responder>([{ clusterId: THEIRS }, { clusterId: THEIRS, responderId: 9n }])(
  "another cluster at a listed URL is found unasked, logged once, and forgotten after a minute",
  async (p4) => {
    const { check, clock, logged, responders } = checking({ p4 });
    void check.watch();
    await clock.run(4 * peerLimits.peerCheckMs);
    expect(logged).toEqual([expect.stringContaining("another cluster responds")]);
    responders.p4 = undefined;
    await clock.run(peerLimits.strangerMs / 2);
    expect(check.strangers.recent()).toEqual([{ clusterId: THEIRS, url: "p4", hasCalled: false }]);
    await clock.run(peerLimits.strangerMs);
    expect(check.strangers.recent()).toEqual([]);
  },
);

test.each<[string, Partial<RemoteCluster>, number]>([
  ["this member", { responderId: 1n, responderUrls: "p1" }, 0],
  ["a member whose addition is not applied here yet", { responderId: 4n, responderUrls: "p4" }, 0],
  ["another process with this member's ids", { responderId: 1n, responderUrls: "p4" }, 1],
  ["a sole etcd with this member's ids", { members: [{ id: 1n } as ClusterMember] }, 1],
])("the same cluster id at a listed URL, from %s", async (_, fields, strangers) => {
  const p4 = { clusterId: OURS, ...fields };
  expect((await checking({ p4 }).check.report()).strangers).toHaveLength(strangers);
});

test("callers can't fill the memory with strangers", () => {
  const { strangers } = checking({}).check;
  for (let i = 0; i < 2 * peerLimits.remotesMax; i++)
    strangers.note({ clusterId: BigInt(i), url: "", hasCalled: true });
  expect(strangers.recent()).toHaveLength(peerLimits.remotesMax);
});

test.each<[string, Responder | undefined]>([
  ["nobody", undefined],
  ["another member", { clusterId: OURS, responderId: 2n }],
])("a member has moved if %s responds at its recorded URL", async (_, p1) => {
  const { check, logged } = checking({ p1 }, { advertised: "new" });
  expect((await check.report()).movedToUrls).toEqual(["new"]);
  expect(logged).toEqual([expect.stringContaining("member update 1 --peer-urls new")]);
});

test.each([
  ["it reaches itself there", {}, false],
  ["only the others reach it there", { p1: undefined }, true],
])("another spelling of the recorded URL is fine if %s", async (_, changes, hasStreams) => {
  const { check, logged } = checking(changes, { advertised: "alias", hasStreams });
  expect((await check.report()).movedToUrls).toEqual([]);
  expect(logged).toEqual([]);
});
