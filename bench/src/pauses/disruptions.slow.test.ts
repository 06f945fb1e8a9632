import { readFileSync } from "node:fs";
import { join } from "node:path";
import { etcdserverpb } from "@kvorum/api";
import { expect, it } from "vitest";
import { kvorumTarget } from "../compare/servers/target.ts";
import { callOnce } from "../load/call-once.ts";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { faultsOf } from "../report/conditions.ts";
import { renderText } from "../report/render.ts";
import { withClient } from "../workloads/rpc-client.ts";
import { DISRUPTIONS, type Disruption } from "./disruptions.ts";
import { runPauses } from "./run-pauses.ts";

it("changes the engine of each member, and finds exactly the planted losses", async () => {
  const change = DISRUPTIONS.find(({ name }) => name === "engine-change")!;
  const engines: string[] = [];
  const lossy: Disruption = {
    ...change,
    async run(scene) {
      await change.run(scene);
      const { host, writer } = scene;
      engines.push(
        ...host.members.map((one) =>
          readFileSync(join(one.dataDir, "member", "engine.json"), "utf8"),
        ),
      );
      await writer.acknowledged();
      const keys = writer.puts.filter((put) => typeof put.outcome === "object");
      const [deleted, replaced] = keys.map(({ key }) => Buffer.from(key));
      await withClient(
        { endpoints: [writer.endpoint!], tls: undefined, connections: 1 },
        async (client) => {
          const { DeleteRangeRequest } = etcdserverpb;
          const request = DeleteRangeRequest.encode(
            DeleteRangeRequest.fromPartial({ key: deleted! }),
          );
          const path = "/etcdserverpb.KV/DeleteRange";
          await callOnce(client.connection, path, Buffer.from(request.finish()));
          await client.put({ key: replaced!, value: Buffer.from("other") });
        },
      );
    },
  };
  const options = {
    kind: "pauses",
    command: "",
    targets: [await kvorumTarget("lmdb")],
    settings: [],
    rounds: 1,
    load: { ...DEFAULT_LOAD, warmupSeconds: 0 },
    isSecure: false,
    isInterrupted: () => false,
    onStep: () => undefined,
  };
  const report = await runPauses(options, { disruptions: [lossy], members: 3 });
  expect(engines).toEqual(Array(3).fill(expect.stringContaining('"leveldb"')));
  // A starved leader may lose its term, which is a fault of its own.
  expect(faultsOf(report).filter((fault) => !fault.includes("elected"))).toEqual(
    ["m0", "m1", "m2"].map(
      (name) => `kvorum lmdb: engine-change: member ${name} has lost an acknowledged put (2 times)`,
    ),
  );
  const text = renderText(report, undefined);
  expect(text).toMatch(/a rolling change of engine\n {2}lmdb +[\d.]+ m?s +[\d.]+ m?s +\d+\n/);
  expect(text).not.toMatch(/No\sacknowledged/);
}, 240_000);
