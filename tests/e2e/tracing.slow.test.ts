import { Server, ServerCredentials, type sendUnaryData } from "@grpc/grpc-js";
import { etcdserverpb, WireReader } from "@kvorum/api";
import { reservePort } from "@kvorum/base/testing";
import { startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test, vi } from "vitest";
import { startKvorum } from "../support/processes.ts";
import { grpcFrame, rawCall } from "../support/raw-grpc.ts";

/** The contents of the length-delimited fields at a path of field numbers. */
function fieldsAt(message: Buffer, [number, ...rest]: number[]): Buffer[] {
  if (number === undefined) return [message];
  const found: Buffer[] = [];
  const reader = new WireReader(message);
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === ((number << 3) | 2)) found.push(...fieldsAt(reader.bytes(), rest));
    else reader.skipField(tag);
  }
  return found;
}

/** The string attributes in a field. */
function attributesAt(message: Buffer, path: number[]) {
  const pair = (kv: Buffer) => [String(fieldsAt(kv, [1])), String(fieldsAt(kv, [2, 1]))];
  return Object.fromEntries(fieldsAt(message, path).map(pair));
}

/** A collector on a loopback port. Field numbers are those of opentelemetry-proto's trace.proto. */
async function startCollector() {
  const spans: object[] = [];
  const server = new Server();
  const same = (bytes: Buffer) => bytes;
  const handle = ({ request }: { request: Buffer }, done: sendUnaryData<Buffer>) => {
    for (const span of fieldsAt(request, [1, 2, 2])) {
      const [trace, parent] = [1, 4].map((field) => fieldsAt(span, [field])[0]?.toString("hex"));
      const resource = attributesAt(request, [1, 1, 1]);
      const name = String(fieldsAt(span, [5]));
      spans.push({ name, trace, parent, ...resource, ...attributesAt(span, [9]) });
    }
    done(null, Buffer.alloc(0));
  };
  const path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
  server.register(path, handle, same, same, "unary");
  const address = `127.0.0.1:${await reservePort()}`;
  await new Promise((bound) =>
    server.bindAsync(address, ServerCredentials.createInsecure(), bound),
  );
  onTestFinished(() => server.forceShutdown());
  return { address, spans };
}

const [TRACE, PARENT] = ["4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"];

/** A call without a parent, and calls with a sampled, an unsampled and a malformed one. */
async function callWithParents(endpoint: string): Promise<void> {
  const { RangeRequest } = etcdserverpb;
  const keyOnly = RangeRequest.encode(RangeRequest.fromPartial({ key: Buffer.from("k") })).finish();
  const call = (method: string, request: Uint8Array, traceparent?: string) =>
    rawCall(
      endpoint,
      `/etcdserverpb.KV/${method}`,
      grpcFrame(request),
      traceparent ? { traceparent } : {},
    );
  await call("Range", keyOnly);
  await call("Put", keyOnly, `00-${TRACE}-${PARENT}-01`);
  await call("DeleteRange", keyOnly, `00-${TRACE}-${PARENT}-00`);
  await call("Range", new Uint8Array(0), "nonsense");
}

const child = { name: "etcdserverpb.KV/Put", trace: TRACE, parent: PARENT };

test("the executable traces only sampled parents by default, and exports them when it stops", async () => {
  const { address, spans } = await startCollector();
  const args = ["--enable-distributed-tracing", `--distributed-tracing-address=${address}`];
  const server = await startKvorum("memory", { args });
  onTestFinished(() => server.stop());
  await callWithParents(server.endpoint);
  await server.stop("SIGTERM");
  const attributes = { "rpc.system.name": "grpc", "rpc.response.status_code": "OK" };
  expect(spans).toMatchObject([{ ...child, ...attributes, "service.name": "etcd" }]);
});

const embedded = (address: string, flags: object, onLogLine = (_: string) => {}) =>
  startEmbedded({
    backend: "memory",
    onLogLine,
    flags: { "enable-distributed-tracing": true, "distributed-tracing-address": address, ...flags },
  });

test("the sampling rate applies to calls without a parent", async () => {
  const { address, spans } = await startCollector();
  const server = await embedded(address, {
    "distributed-tracing-sampling-rate": 1_000_000,
    "distributed-tracing-service-name": "store",
    "distributed-tracing-instance-id": "m1",
  });
  onTestFinished(() => server.stop());
  await callWithParents(server.endpoints[0]!);
  await server.stop();
  const root = { name: "etcdserverpb.KV/Range", parent: undefined };
  expect(spans).toMatchObject([
    { ...root, "service.name": "store", "service.instance.id": "m1" },
    child,
    { ...root, "rpc.response.status_code": "INVALID_ARGUMENT" },
  ]);
});

test("spans carry OTEL_RESOURCE_ATTRIBUTES, below the flags", async () => {
  const list = " pod = a%2Cb ,query=a=b,stray,load=100%,service.name=other,service.instance.id=i,";
  vi.stubEnv("OTEL_RESOURCE_ATTRIBUTES", list);
  onTestFinished(() => void vi.unstubAllEnvs());
  const { address, spans } = await startCollector();
  const log: string[] = [];
  const server = await embedded(address, {}, (line) => log.push(line));
  await callWithParents(server.endpoints[0]!);
  await server.stop();
  const service = { "service.name": "etcd", "service.instance.id": "i" };
  expect(spans).toMatchObject([{ pod: "a,b", query: "a=b", load: "100%", ...service }]);
  expect(log.filter((line) => line.includes("OTEL_RESOURCE_ATTRIBUTES"))).toHaveLength(2);
});

test("a collector that is down costs only a warning, and bad flags fail the start", async () => {
  const address = `127.0.0.1:${await reservePort()}`;
  const log: string[] = [];
  const server = await embedded(address, {}, (line) => log.push(line));
  await callWithParents(server.endpoints[0]!);
  await server.stop();
  expect(log.join()).toContain("failed to export spans");
  const rate = { "distributed-tracing-sampling-rate": 1_000_001 };
  await expect(embedded(address, rate)).rejects.toThrow("must be less than 1000000");
  await expect(embedded(`http://${address}`, {})).rejects.toThrow("must be host:port");
});
