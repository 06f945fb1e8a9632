import { join } from "node:path";
import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { etcdserverpb, v3electionpb, v3lockpb } from "@kvorum/api";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type EmbeddedServer, startEmbedded } from "../../embed.ts";

/** With authentication on, no call of any service is served to one who says nothing. */

const EMPTY = "etcdserver: user name is empty";
const KEY = { key: Buffer.from("k") };

interface Codec {
  encode(message: unknown): { finish(): Uint8Array };
  decode(bytes: Uint8Array): object;
}

interface Definition {
  readonly name: string;
  readonly requestType: Codec;
  readonly responseType: Codec;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
}

const SERVICES = [
  etcdserverpb.KVDefinition,
  etcdserverpb.WatchDefinition,
  etcdserverpb.LeaseDefinition,
  etcdserverpb.ClusterDefinition,
  etcdserverpb.MaintenanceDefinition,
  etcdserverpb.AuthDefinition,
  v3lockpb.LockDefinition,
  v3electionpb.ElectionDefinition,
];

const LEADER = { leader: { name: Buffer.from("e"), ...KEY, rev: 1, lease: 1n } };

/** What makes a request pass the checks that come before the one of the user. */
const FIELDS: Readonly<Record<string, object>> = {
  Range: KEY,
  RangeStream: KEY,
  Put: KEY,
  DeleteRange: KEY,
  Txn: { compare: [{ ...etcdserverpb.Compare.decode(new Uint8Array()), ...KEY }] },
  LeaseGrant: { TTL: 10 },
  UserGet: { name: "root" },
  MemberAdd: { peerURLs: ["http://127.0.0.1:1"] },
  Unlock: KEY,
  Proclaim: LEADER,
  Resign: LEADER,
  RoleGrantPermission: { name: "r", perm: { permType: 0, ...KEY, rangeEnd: Buffer.alloc(0) } },
};

/** Everybody may ask whether authentication is on, and log in. */
const FOR_EVERYBODY: ReadonlySet<string> = new Set(["AuthStatus", "Authenticate"]);

const calls = SERVICES.flatMap((service) =>
  Object.values(service.methods as Readonly<Record<string, Definition>>).map((method) => ({
    path: `/${service.fullName}/${method.name}`,
    method,
  })),
);

let directory: string;
let server: EmbeddedServer;
let client: Client;

beforeAll(async () => {
  directory = scratchDirectory("anonymous");
  const flags = { "bcrypt-cost": "4" };
  server = await startEmbedded({ dataDir: join(directory, "data"), backend: "memory", flags });
  client = new Client(server.endpoints[0]!, credentials.createInsecure());
  const find = (name: string) => calls.find(({ method }) => method.name === name)!;
  await ask(find("UserAdd"), { name: "root", password: "r", options: undefined });
  await ask(find("UserGrantRole"), { user: "root", role: "root" });
  await ask(find("AuthEnable"), {});
});

afterAll(async () => {
  client?.close();
  await server?.stop();
});

function request({ method }: (typeof calls)[number], fields = FIELDS[method.name]): object {
  return { ...method.requestType.decode(new Uint8Array()), ...fields };
}

function ask(call: (typeof calls)[number], fields?: object, token?: string): Promise<object> {
  const { requestType, responseType } = call.method;
  const metadata = new Metadata();
  if (token !== undefined) metadata.set("token", token);
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(
      call.path,
      (message: object) => Buffer.from(requestType.encode(message).finish()),
      (bytes) => responseType.decode(bytes),
      request(call, fields),
      metadata,
      { deadline: Date.now() + 60_000 },
      (error, response) => (error ? reject(error) : resolve(response!)),
    );
  });
}

/** The first message of a stream, or the text of its failure. */
function openStream(call: (typeof calls)[number], first: object): Promise<object | string> {
  const { requestType, responseType } = call.method;
  return new Promise((resolve) => {
    const stream = client.makeBidiStreamRequest<object, object>(
      call.path,
      (message) => Buffer.from(requestType.encode(message).finish()),
      (bytes) => responseType.decode(bytes),
    );
    stream.on("data", (message) => {
      resolve(message);
      stream.cancel();
    });
    stream.on("error", (error: ServiceError) => resolve(error.details));
    stream.on("end", () => resolve("ended"));
    stream.write(first);
  });
}

describe("a call by nobody", () => {
  for (const call of calls) {
    const { requestStream, responseStream, name } = call.method;
    if (name === "Watch" || name === "Observe" || FOR_EVERYBODY.has(name)) continue;
    // Locks and elections are made of other calls, whose codes get lost on the way, as in etcd.
    const isMadeOfOthers = call.path.startsWith("/v3");
    test(`${call.path} is refused`, async () => {
      if (requestStream || responseStream) {
        expect(await openStream(call, request(call))).toBe(EMPTY);
      } else {
        await expect(ask(call)).rejects.toMatchObject({
          code: isMadeOfOthers ? 2 : 3,
          details: EMPTY,
        });
        const strange = ask(call, undefined, "abc.1");
        const details = "etcdserver: invalid auth token";
        await expect(strange).rejects.toMatchObject({ code: isMadeOfOthers ? 2 : 16, details });
      }
    });
  }

  test("an observation ends without an error, as in etcd", async () => {
    const observe = calls.find(({ method }) => method.name === "Observe")!;
    expect(await openStream(observe, request(observe))).toBe("ended");
  });

  test("a watch is canceled, and its stream goes on", async () => {
    const watch = calls.find(({ method }) => method.name === "Watch")!;
    const create = etcdserverpb.WatchCreateRequest.decode(new Uint8Array());
    const first = { requestUnion: { $case: "createRequest", value: { ...create, ...KEY } } };
    expect(await openStream(watch, first)).toMatchObject({
      created: true,
      canceled: true,
      watchId: -1n,
      cancelReason: `rpc error: code = InvalidArgument desc = ${EMPTY}`,
    });
  });

  test("only the auth status and a login need no user", async () => {
    const [status, login] = calls.filter(({ method }) => FOR_EVERYBODY.has(method.name));
    expect(await ask(status!)).toMatchObject({ enabled: true, authRevision: 3 });
    const session = (await ask(login!, { name: "root", password: "r" })) as { token: string };
    const userList = calls.find(({ method }) => method.name === "UserList")!;
    expect(await ask(userList, undefined, session.token)).toMatchObject({ users: ["root"] });
  });
});
