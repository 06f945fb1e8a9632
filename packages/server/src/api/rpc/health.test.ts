import { healthpb } from "@kvorum/api";
import type { UnaryCall } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { healthMethods } from "./health.ts";

const methods = new Map(healthMethods());

test("every method of the health service is served", () => {
  const names = Object.values(healthpb.HealthDefinition.methods).map(({ name }) => name);
  expect(names).toContain("List");
  expect([...methods.keys()]).toEqual(names.map((name) => `/grpc.health.v1.Health/${name}`));
});

test("the list has the whole server under the empty name, as etcd's has", () => {
  const list = methods.get("/grpc.health.v1.Health/List");
  const responses: unknown[] = [];
  const respond = (bytes: Uint8Array) => responses.push(healthpb.HealthListResponse.decode(bytes));
  if (list?.kind === "unary") list.handle({ respond } as unknown as UnaryCall, Buffer.alloc(0));
  expect(responses).toEqual([{ statuses: { "": { status: 1 } } }]);
});
