import type { RawRangeResponse } from "@kvorum/api";
import { etcdserverpb as pb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { Status } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { createLogger } from "../../shared/observe/logger.ts";
import { encoded, observed, rangeOf } from "./testing/observed.ts";

const key = Buffer.from("k\xff", "latin1");
const value = Buffer.from("secret");

test("a slow request is a warning with etcd's fields, and a quick one is not logged", () => {
  const { begin, ask, logged, clock } = observed();
  ask("KV/Range", rangeOf("quick"));
  const request = encoded(pb.RangeRequest, { key, limit: 5, sortOrder: 2, keysOnly: true });
  const { record } = begin("KV/Range", request);
  record.responded({ kind: "range", revision: 1, more: true, count: 9 } as RawRangeResponse);
  record.sent(70);
  record.ended(Status.OK, "", 400);
  expect(logged).toEqual([
    {
      level: "warn",
      msg: "request stats",
      "start time": new Date(clock.wallMs() - 400),
      "time spent": "400.000ms",
      remote: "10.0.0.1:7",
      "response type": "/etcdserverpb.KV/Range",
      "status code": 0,
      "request count": 0,
      "request size": request.length,
      "response count": 9,
      "response size": 70,
      "request content": 'key:"k\\xff" limit:5 sort_order:DESCEND keys_only:true',
    },
  ]);
});

test("an overloaded member logs ten slow requests a second, and the number of the others", () => {
  const lines: { msg: string; count?: number }[] = [];
  const log = createLogger({
    config: { level: "info", format: "json", outputs: [], rotation: undefined },
    clock: new SimulatedClock(),
    sink: { write: (line) => void lines.push(JSON.parse(line)), close() {} },
  });
  const { ask } = observed({ log });
  for (let i = 0; i < 500; i++) ask("KV/Range", rangeOf("slow"), { tookMs: 400 });
  log.close();
  expect(lines.map(({ msg, count }) => count ?? msg)).toEqual([
    ...Array(10).fill("request stats"),
    490,
  ]);
});

test("the debug level logs every unary call, without values or passwords", () => {
  const { begin, ask, logged } = observed({ isDebug: true });
  const put = { request: { $case: "requestPut", value: { key, value: Buffer.alloc(100_000) } } };
  const compare = [{ target: 3, key, targetUnion: { $case: "value", value } }];
  const { record } = begin("KV/Txn", encoded(pb.TxnRequest, { compare, failure: [put] }));
  record.applied({ kind: "txn", revision: 2, succeeded: false, responses: [] });
  record.ended(Status.OK, "", 1);
  ask("Auth/Authenticate", encoded(pb.AuthenticateRequest, { name: "a", password: "secret" }));
  expect(logged).toMatchObject([
    {
      level: "debug",
      "request count": 1,
      "request size": encoded(pb.RequestOp, put).length,
      "request content":
        'compare:<target:VALUE key:"k\\xff" value_size:6> success:<> failure:<request_put:<key:"k\\xff" value_size:100000>>',
    },
    { "request count": -1, "request size": -1, "response size": -1, "request content": "" },
  ]);
});
