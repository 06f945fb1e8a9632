import { joinpb } from "@kvorum/api";
import { expect, test } from "vitest";
import type { Sighting } from "../../replication/membership/join/ask-presence.ts";
import { mayFound } from "./may-found.ts";

/** Member n advertises http://10.0.0.n:2380. It responds at an address, or nobody does (0). */
type Response = readonly [address: string, member: number, changes?: Partial<joinpb.Empty>];
type List = Readonly<Record<string, readonly Response[]>>;

function decide(list: List, tokens: readonly string[] = []) {
  const listedUrls = Object.keys(list).map((host) => `http://${host}:2380`);
  const sightingOf = (url: string, [address, member, changes]: Response): Sighting => {
    if (member === 0) return { url, address, state: { $case: "failed", value: "refused" } };
    const own = { id: BigInt(member), peerUrls: [`http://10.0.0.${member}:2380`] };
    const request = joinpb.JoinRequest.create({ ...own, clusterToken: tokens[member - 1] ?? "" });
    const localAddress = `10.0.0.${member}:2380`;
    const value = joinpb.Empty.create({
      request,
      listedUrls,
      quietMs: 30_010,
      localAddress,
      ...changes,
    });
    return { url, address, state: { $case: "empty", value } };
  };
  const sightings = Object.values(list).map((responses, i) =>
    responses.map((response) => sightingOf(listedUrls[i]!, response)),
  );
  return mayFound(sightings, { id: 1n, quietMs: 10 });
}

const ONE: Response = ["10.0.0.1", 1];
const TWO: Response = ["10.0.0.2", 2];

// biome-ignore format: a table reads best as rows.
test.for<[string, List]>([
  ["a sole member's advertised URL", { "10.0.0.1": [ONE] }],
  ["localhost", { localhost: [["::1", 0], ["127.0.0.1", 1, { localAddress: "127.0.0.1:2380" }]] }],
  ["host names", { a: [ONE], b: [TWO] }],
  ["a host whose IPv6 address is closed", { a: [["fd00::1", 0], ONE], b: [TWO] }],
  ["a host with both families", { a: [["fd00::1", 1, { localAddress: "[fd00::1]:2380" }], ONE], b: [TWO] }],
  ["a host whose own name is a loopback address", { a: [["127.0.1.1", 1, { localAddress: "127.0.1.1:2380" }]], b: [TWO] }],
  ["a host that advertises its address before NAT", { a: [ONE], b: [["10.0.0.2", 2, { localAddress: "172.17.0.2:2380" }]] }],
])("founds with %s", ([, list]) => {
  expect(decide(list)).toMatchObject({ kind: "found", objection: undefined });
});

// biome-ignore format: a table reads best as rows.
test.for<[string, List]>([
  ["a name of two members", { all: [ONE, TWO] }],
  ["a name whose other member is down", { all: [ONE, ["10.0.0.2", 0]] }],
  ["a name that has one address so far", { all: [ONE] }],
  ["a name with a member in each family", { a: [ONE, ["fd00::3", 3]], b: [TWO] }],
  ["a name beside its only running member", { "10.0.0.1": [ONE], all: [ONE] }],
  ["a name for each zone", { east: [ONE, ["10.0.0.3", 0]], west: [TWO] }],
  ["a balancer", { "10.0.0.9": [["10.0.0.9", 1]] }],
  ["two balancers", { east: [["10.0.0.8", 1]], west: [["10.0.0.9", 2]] }],
  ["a balancer on this machine", { localhost: [["127.0.0.1", 1, { localAddress: "127.0.0.1:2381" }]] }],
])("waits with %s, and names the remedy", ([, list]) => {
  const reason = expect.stringMatching(/may stand for several members.*list each member's/);
  expect(decide(list)).toEqual({ kind: "wait", reason });
});

const RECENT = { quietMs: 30_009 };
const NAMED = {
  ...RECENT,
  request: joinpb.JoinRequest.create({ id: 2n, peerUrls: ["http://b:2380"] }),
};

// biome-ignore format: a table reads best as rows.
test.for<[string, List, boolean]>([
  ["names", { a: [ONE], b: [["10.0.0.2", 2, RECENT]] }, true],
  ["a name that begins like an address", { "10.0.0.1": [ONE], "10.0.0.2.example": [["10.0.0.2", 2, RECENT]] }, true],
  ["a name that is only advertised", { "10.0.0.1": [ONE], "10.0.0.2": [["10.0.0.2", 2, NAMED]] }, true],
  ["addresses", { "10.0.0.1": [ONE], "[fd00::2]": [["fd00::2", 2, { ...RECENT, localAddress: "[fd00::2]:2380" }]] }, false],
  ["localhost", { localhost: [["127.0.0.1", 1, { ...RECENT, localAddress: "127.0.0.1:2380" }]] }, false],
])("whether an empty cluster waits for DNS caches with %s", ([, list, waits]) => {
  const wait = { reason: expect.stringMatching(/30 s more, since a DNS cache/), plannedMs: 30_000 };
  // A restore may go ahead.
  expect(decide(list)).toMatchObject({ kind: "found", objection: waits ? wait : undefined });
});

test("only tokens that were given must be equal", () => {
  const list = { a: [ONE], b: [TWO] };
  expect(decide(list, ["x", ""]).kind).toBe("found");
  expect(decide(list, ["x", "y"])).toMatchObject({
    reason: expect.stringContaining('"x" and "y"'),
  });
});

test("any listed member can object to an empty cluster", () => {
  expect(decide({ a: [ONE], b: [["10.0.0.2", 2, { objection: "why" }]] })).toMatchObject({
    objection: { reason: "http://b:2380 joins no empty cluster: why" },
  });
});

test.for<[string, Partial<joinpb.Empty>, RegExp | undefined]>([
  ["the same archive", { archiveView: "A" }, undefined],
  ["no archive", { archiveView: "" }, undefined],
  ["another end", { archiveView: "B" }, /sees it end with A, but http:..b:2380 with B/],
  ["nothing yet", { isLooking: true }, /b:2380 is looking for its backup/],
])("a restore, if another member sees %s", ([, other, dissent]) => {
  const list: List = { a: [["10.0.0.1", 1, { archiveView: "A" }]], b: [["10.0.0.2", 2, other]] };
  expect(decide(list)).toMatchObject({ dissent: dissent && expect.stringMatching(dissent) });
});
