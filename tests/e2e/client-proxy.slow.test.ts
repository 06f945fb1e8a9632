import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { reservePort, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test } from "vitest";
import { findOnPath } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";

/** The client behind a real nginx, behind a link that fails, and before its server is there. */

const nginx = findOnPath("nginx");
const nginxTest = testUnless(nginx === undefined ? "no nginx on PATH" : undefined);

/** An nginx with its default limits, and a client of it. */
async function behindNginx(upstream: string, directives = "") {
  const [folder, port] = [scratchDirectory("nginx"), await reservePort()];
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; pid nginx.pid; error_log error.log notice; events {}
    http {
      access_log off; ${temporary.map((name) => `${name}_temp_path ${name};`).join(" ")}
      server { listen 127.0.0.1:${port} http2; location / { grpc_pass ${upstream}; ${directives} } }
    }`,
  );
  const child = spawnProgram(nginx!, ["-p", folder, "-c", "nginx.conf", "-e", "error.log"], {
    stdio: "ignore",
  });
  const client = new Client({ endpoints: [`127.0.0.1:${port}`] });
  // A killed master would leave its worker behind.
  onTestFinished(async () => {
    client.close();
    child.kill("SIGTERM");
    await once(child, "exit");
  });
  await client.kv.get("ready", { timeoutMs: 60_000 });
  return { client, reload: () => child.kill("SIGHUP") };
}

nginxTest(
  "a burst and a watch lose nothing while nginx retires connections and reloads",
  async () => {
    await using server = await startEmbedded({ backend: "memory" });
    const { client, reload } = await behindNginx(server.endpoints[0]!);
    const count = 3_000;
    const changes = client.watch("k", { prefix: true, startRevision: 2 }).changes();
    const put = async (_: unknown, i: number) => {
      await client.kv.put(`k${i}`, "v");
      if (i % 700 === 100) reload();
    };
    await Promise.all(Array.from({ length: count }, put));
    const { header, kvs } = await client.kv.get("k", { prefix: true });
    expect([kvs.length, header.revision]).toEqual([count, count + 1]);
    for (let revision = 2; revision <= count + 1; revision++) {
      expect((await changes.next()).value?.revision).toBe(revision);
    }
  },
);

nginxTest(
  "a quiet watch outlasts nginx's resets and a compaction, and shows no progress",
  async () => {
    await using server = await startEmbedded({ backend: "memory" });
    const { client } = await behindNginx(server.endpoints[0]!, "grpc_read_timeout 1500ms;");
    const first = client.watch("quiet", { startRevision: 2 })[Symbol.asyncIterator]().next();
    const streams = async () => {
      const metrics = await (await fetch(`http://${server.endpoints[0]}/metrics`)).text();
      return Number(/^grpc_server_started_total\{grpc_method="Watch".* (\d+)$/m.exec(metrics)?.[1]);
    };
    const { kv } = server.client;
    await kv.put("busy", "");
    const { revision } = (await kv.put("busy", "")).header;
    const opened = await streams();
    await expect.poll(streams).toBeGreaterThan(Math.max(opened, 1));
    await kv.compact(revision);
    await expect.poll(streams).toBeGreaterThan(await streams());
    await kv.put("quiet", "changed");
    expect((await first).value?.events).toHaveLength(1);
  },
);

test("a lock that is cut off is lost for a reason that quotes no server", async () => {
  await using server = await startEmbedded({ backend: "memory" });
  const port = await reservePort();
  let isCut = false;
  const link = createServer((near) => {
    const far = connect(Number(server.endpoints[0]!.split(":")[1]), "127.0.0.1");
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on("data", (bytes) => isCut || to.write(bytes));
      from.on("error", () => to.destroy()).on("close", () => to.destroy());
    }
  }).listen(port, "127.0.0.1");
  onTestFinished(() => void link.close());
  await using client = new Client({ endpoints: [`127.0.0.1:${port}`] });
  const lock = await client.lock("l", { ttlSeconds: 3 });
  isCut = true;
  await once(lock.lost, "abort");
  expect(lock.lost.reason).toMatchObject({ code: "UNAVAILABLE", refusal: undefined });
  expect(lock.lost.reason.message).toContain("no server has answered a renewal");
});

test("all calls that take only a signal wait for a server, unless the client has a limit", async () => {
  const endpoints = [`127.0.0.1:${await reservePort()}`];
  const begin = (client: Client) => [
    client.follow("config/").next(),
    client.lock("l"),
    client.election("e").campaign("me"),
    client.election("e").observe().next(),
  ];
  await using client = new Client({ endpoints });
  await using limited = new Client({ endpoints, dialTimeoutMs: 100 });
  const waiting = Promise.all(begin(client));
  const unavailable = { code: "UNAVAILABLE" };
  const refused = [...begin(limited), client.tryLock("t"), client.kv.get("k")];
  await Promise.all(refused.map((call) => expect(call).rejects.toMatchObject(unavailable)));
  // This one ends a whole dial timeout after the others would have given up.
  await expect(client.kv.get("k")).rejects.toMatchObject(unavailable);
  await using _server = await startEmbedded({
    backend: "memory",
    listenClientUrl: `http://${endpoints}`,
  });
  expect(await waiting).toHaveLength(4);
});
