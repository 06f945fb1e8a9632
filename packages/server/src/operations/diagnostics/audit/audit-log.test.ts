import { apiError, kvorumpb, etcdserverpb as pb, v3electionpb } from "@kvorum/api";
import { Status } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { encoded, observed, rangeOf } from "../testing/observed.ts";
import { auditLimits } from "./limits.ts";

const putOf = (key: Buffer) => encoded(pb.PutRequest, { key, value: Buffer.from("secret") });
const put = putOf(Buffer.from("k"));
const done = { kind: "put", revision: 5, prevKv: undefined } as const;

function audited() {
  const parts = observed({ isAudited: true });
  return { ...parts, parsed: () => parts.lines.map((line) => JSON.parse(line)) };
}

test("a write whose client has gone gets one line, once its outcome is known", () => {
  const { begin, parsed } = audited();
  const { call, record } = begin("KV/Put", put, { metadata: { token: "ann" } });
  record.proposed();
  call.cancelled = true;
  record.ended(Status.CANCELLED, "", 1);
  expect(parsed()).toEqual([]);
  record.applied(done);
  expect(parsed()).toEqual([
    {
      time: "2027-01-15T08:00:00.000Z",
      user: "ann",
      address: "10.0.0.1:7",
      method: "KV/Put",
      result: "ok",
      keys: [{ op: "put", key: "k" }],
      revision: 5,
    },
  ]);
});

test.each([
  ["timeout", "unknown"],
  ["stopped", "unknown"],
  ["noSpace", "refused"],
  ["canceled", "refused"],
  ["proposalDropped", "refused"],
  ["permissionDenied", "refused"],
] as const)("a proposal that fails with %s is %s", (name, result) => {
  const { begin, parsed } = audited();
  const { record } = begin("KV/Put", put);
  const error = apiError(name);
  record.proposed();
  record.failed(error);
  record.ended(error.code as never, error.message, 1);
  expect(parsed()).toMatchObject([{ result, error: error.message }]);
});

test("a read gets a line only if it is refused", () => {
  const { ask, parsed } = audited();
  for (const code of [Status.OK, Status.CANCELLED, Status.UNAVAILABLE, Status.PERMISSION_DENIED]) {
    ask("KV/Range", rangeOf("k"), { code, metadata: { "kvorum-console": "1" } });
  }
  expect(parsed()).toMatchObject([{ result: "refused", keys: [{ op: "get", key: "k" }] }]);
});

const name = Buffer.from("/k/");
const compare = [{ key: name }];
const nestedCompare = { success: [{ request: { $case: "requestTxn", value: { compare } } }] };

test.each([
  [
    "Diagnostics/KeyHistory",
    encoded(kvorumpb.KeyHistoryRequest, { key: name }),
    { keys: [{ op: "history", key: "/k/" }] },
  ],
  [
    "Diagnostics/Usage",
    encoded(kvorumpb.UsageRequest, { prefix: name }),
    { keys: [{ op: "usage", key: "/k/", range_end: "/k0" }] },
  ],
  ["Diagnostics/Usage", Buffer.alloc(0), { keys: [{ key: "\0", range_end: "\0" }] }],
  ["Election/Observe", encoded(v3electionpb.LeaderRequest, { name }), { keys: [{ key: "/k/" }] }],
  ["v2/HEAD", rangeOf("/k/"), { keys: [{ key: "/k/" }] }],
  ["KV/Txn", encoded(pb.TxnRequest, { compare }), { compared: [{ key: "/k/" }] }],
  ["KV/Txn", encoded(pb.TxnRequest, nestedCompare), { compared: [{ key: "/k/" }] }],
  ["Auth/UserGet", encoded(pb.AuthUserGetRequest, { name: "bob" }), { target_user: "bob" }],
  ["Auth/RoleGet", encoded(pb.AuthRoleGetRequest, { role: "ops" }), { role: "ops" }],
])("a refused %s says what was asked for", (method, request, fields) => {
  const { ask, parsed } = audited();
  ask(method, request, { code: Status.PERMISSION_DENIED });
  expect(parsed()).toMatchObject([fields]);
});

test("only so many lines wait for their tokens, and none is lost at a stop", async () => {
  const holderOf = async (username: string) => ({ username, revision: 1 });
  const tokens = { nameOf: () => undefined, holderOf };
  const { ask, lines, audit } = observed({ isAudited: true, tokens });
  const refused = { code: Status.INVALID_ARGUMENT, metadata: { token: "ann" } };
  for (let i = 0; i <= auditLimits.unverifiedLinesMax; i++) ask("KV/Put", put, refused);
  await audit!.close();
  const users = lines.map((line) => JSON.parse(line).user);
  expect(users).toEqual([undefined, ...Array(auditLimits.unverifiedLinesMax).fill("ann")]);
});

test("a transaction names the writes of the branches that it took", () => {
  const { begin, parsed } = audited();
  const op = ($case: string, key: string) => ({
    request: { $case, value: { key: Buffer.from(key) } },
  });
  const inner = { success: [op("requestPut", "no")], failure: [op("requestDeleteRange", "b")] };
  const success = [
    op("requestRange", "r"),
    op("requestPut", "a"),
    { request: { $case: "requestTxn", value: inner } },
  ];
  const { record } = begin(
    "KV/Txn",
    encoded(pb.TxnRequest, { success, failure: [op("requestPut", "no")] }),
  );
  const deleted = { kind: "deleteRange", revision: 5, deleted: 1, prevKvs: [] } as const;
  const nested = { kind: "txn", revision: 5, succeeded: false, responses: [deleted] } as const;
  record.applied({ kind: "txn", revision: 5, succeeded: true, responses: [done, nested] });
  expect(parsed()[0].keys).toEqual([
    { op: "put", key: "a" },
    { op: "delete", key: "b", deleted: 1 },
  ]);
});

test("any key is unambiguous text, and no control character stays raw", () => {
  const { ask, lines, parsed } = audited();
  const text = 'a"\n\x1b[2J\u009b\u202e\ufeffé';
  ask("KV/Put", putOf(Buffer.from(text)));
  ask("KV/Put", putOf(Buffer.from([0x61, 0xff])));
  expect(parsed().map(({ keys }) => keys[0])).toEqual([
    { op: "put", key: text },
    { op: "put", key_base64: "Yf8=" },
  ]);
  expect(lines[0]).toMatch(/^[ -~é]+\n$/);
});
