import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, it } from "vitest";
import { RemoteApi, type RemoteApiOptions } from "./remote-api.ts";
import { asker } from "./testing/fake-cluster.ts";

it("a member marks a request as made for a browser, so that its certificate names no user", async () => {
  const sent: object[] = [];
  const unary = async ({ metadata }: { readonly metadata: object }) => {
    sent.push(metadata);
    return new Uint8Array(0);
  };
  const relay = { unary } as unknown as RemoteApiOptions["relay"];
  const api = new RemoteApi({ relay, clock: new SimulatedClock(), isGateway: true });
  const path = "/etcdserverpb.Maintenance/Status";
  await api.ask(asker, path, new Uint8Array(0), etcdserverpb.StatusResponse);
  expect(sent).toEqual([{ "grpcgateway-accept": "application/json" }]);
});
