import { type AddressInfo, createServer, type Server } from "node:net";
import { encodeMessage, etcdserverpb } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import { GrpcServer, type Method } from "@kvorum/grpc";
import { afterEach, expect, it } from "vitest";
import { MemberConnections } from "./member-connections.ts";
import { asker } from "./testing/fake-cluster.ts";

const servers: Server[] = [];
const grpcs: GrpcServer[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
  for (const grpc of grpcs.splice(0)) grpc.close();
});

/** A server that says which member it is, and nothing else: each of `ids` once, then the last. */
async function memberWith(...ids: bigint[]): Promise<string> {
  const empty = etcdserverpb.StatusResponse.decode(new Uint8Array(0));
  const status = () => {
    const memberId = ids.length > 1 ? ids.shift()! : ids[0]!;
    const header = { clusterId: 1n, memberId, revision: 1, raftTerm: 1 };
    return encodeMessage(etcdserverpb.StatusResponse, { ...empty, header });
  };
  const method: Method = { kind: "unary", handle: (call) => call.respond(status()) };
  const grpc = new GrpcServer({
    methods: new Map([["/etcdserverpb.Maintenance/Status", method]]),
    clock: nodeClock,
    maxReceiveMessageBytes: 1_000,
  });
  const server = createServer((socket) => grpc.handle(socket));
  grpcs.push(grpc);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const named = (ID: bigint, ...clientURLs: string[]) => ({
  ID,
  name: `m${ID}`,
  peerURLs: [],
  isLearner: false,
  clientURLs,
});

it("asks a member where a server says that it is this member", async () => {
  const [first, second] = [await memberWith(1n), await memberWith(2n)];
  const client = { endpoints: [first] };
  const connections = new MemberConnections({ client, isGateway: true, clock: nodeClock });
  const urls = [`http://${first}`, `http://${second}`];
  const api = await connections.to(named(2n, ...urls), asker);
  expect(await connections.to(named(2n, ...urls), asker)).toBe(api);
  // As of members that all publish "localhost": the request must not go to another one.
  await expect(connections.to(named(3n, `http://${second}`), asker)).rejects.toThrow(
    `http://${second} leads to member 2: correct --advertise-client-urls`,
  );
  await expect(connections.to(named(0n, `http://${second}`), asker)).rejects.toThrow("is a proxy");
  connections.close();
});

it("finds a member at the address of one that it has replaced", async () => {
  const url = `http://${await memberWith(1n, 2n)}`;
  const client = { endpoints: [url] };
  const connections = new MemberConnections({ client, isGateway: true, clock: nodeClock });
  const api = await connections.to(named(1n, url), asker);
  expect(await connections.to(named(2n, url), asker)).toBe(api);
  connections.close();
});

it("sends nothing in plain text for a tool whose user has asked for TLS", async () => {
  const client = { endpoints: [], tls: {} };
  const connections = new MemberConnections({ client, isGateway: false, clock: nodeClock });
  const member = named(1n, `http://${await memberWith(1n)}`);
  await expect(connections.to(member, asker)).rejects.toThrow("it has no TLS");
  connections.close();
});
