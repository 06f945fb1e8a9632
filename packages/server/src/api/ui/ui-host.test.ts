import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { ConsoleFiles } from "./console-files.ts";
import { fakeCluster } from "./testing/fake-cluster.ts";
import { UiHost } from "./ui-host.ts";

let server: Server;
let host: UiHost;
let url: string;

beforeEach(async () => {
  const fs = new MemoryFileSystem();
  await fs.makeDirectory("/console/assets");
  await fs.writeFile("/secret.html", Buffer.from("secret"));
  await fs.writeFile("/console/index.html", Buffer.from("<!doctype html>".repeat(100)));
  await fs.writeFile("/console/assets/index-1a.js", Buffer.from("//"));
  host = new UiHost({
    cluster: fakeCluster([
      { id: 1n, name: "a", status: { errors: ["memberID:1 alarm:NOSPACE "] } },
    ]),
    files: new ConsoleFiles(fs, "/console"),
    clock: new SimulatedClock(),
    onError: () => {},
  });
  server = createServer(host.handler);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/ui`;
});
afterEach(() => {
  host.stop();
  server.close();
  server.closeAllConnections();
});

describe("files", () => {
  it("are sent so that nothing else runs in the console, and no site frames it", async () => {
    const entry = await fetch(url);
    expect(entry.url).toBe(`${url}/`);
    expect(await entry.text()).toMatch("<!doctype html>");
    expect(Object.fromEntries(entry.headers)).toMatchObject({
      "content-type": "text/html; charset=utf-8",
      "content-encoding": "gzip",
      "cache-control": "no-cache",
      "x-content-type-options": "nosniff",
      "referrer-policy": "no-referrer",
    });
    const policy = entry.headers.get("content-security-policy");
    expect(policy).toMatch(/default-src 'none'.*frame-ancestors 'none'/);
    expect(policy).not.toMatch(/unsafe|\*|http/);
    const tag = entry.headers.get("etag")!;
    expect((await fetch(url, { headers: { "If-None-Match": tag } })).status).toBe(304);
    const script = await fetch(`${url}/assets/index-1a.js`);
    expect(script.headers.get("cache-control")).toMatch("immutable");
  });

  it("are only those of the console", async () => {
    for (const name of ["..%2fsecret.html", "assets/..%2f..%2fsecret.html", "assets", "x.js"]) {
      expect((await fetch(`${url}/${name}`)).status).toBe(404);
    }
  });
});

describe("questions", () => {
  it("are served in JSON that nobody keeps", async () => {
    const response = await fetch(`${url}/api/host`);
    expect(await response.json()).toMatchObject({ kind: "member", isAuthEnabled: true });
    expect(response.headers.get("cache-control")).toBe("no-store");
  });

  it("about alarms name the member", async () => {
    const { alarms } = (await (await fetch(`${url}/api/summary`)).json()) as { alarms: unknown };
    expect(alarms).toEqual([{ memberId: "1", memberName: "a", alarm: "NOSPACE" }]);
  });

  it("to a member reach that member, and only for its maintenance calls", async () => {
    const post = (path: string) => fetch(`${url}/api/members/${path}`, { method: "POST" });
    const asked = await post("1/v3/maintenance/defragment");
    expect(await asked.text()).toBe("a /v3/maintenance/defragment");
    expect(await (await post("1/v3/diagnostics/traffic")).text()).toBe("a /v3/diagnostics/traffic");
    expect((await post("2/v3/maintenance/defragment")).status).toBe(404);
    expect((await post("1/v3/kv/put")).status).toBe(501);
    expect((await fetch(`${url}/api/nothing`)).status).toBe(404);
  });
});
