import { createSocket } from "node:dgram";
import { promises as dns } from "node:dns";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createServer } from "node:tls";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startTestNode, type TestNode } from "../test-node.ts";
import { run } from "../test-support.ts";
import { kvorumctl } from "./kvorumctl-tool.ts";

/** SRV records by name, as priority and port; each target is 127.0.0.1. */
let zone: Record<string, [priority: number, port: number][]> = {};
const asked: string[] = [];

/** A DNS server for `zone`. Source: RFC 1035, section 4, and RFC 2782. */
const server = createSocket("udp4", (query, from) => {
  const labels: string[] = [];
  let at = 12;
  for (; query[at] !== 0; at += query[at]! + 1) {
    labels.push(query.toString("latin1", at + 1, at + 1 + query[at]!));
  }
  const name = labels.join(".").toLowerCase();
  asked.push(name);
  const words = (...values: number[]) => Buffer.from(Uint16Array.from(values).buffer).swap16();
  const target = Buffer.from("\x03127\x010\x010\x011\0");
  const records = (zone[name] ?? []).map(([priority, port]) =>
    Buffer.concat([words(0xc00c, 33, 1, 0, 0, 6 + target.length, priority, 0, port), target]),
  );
  const head = words(query.readUInt16BE(), name in zone ? 0x8180 : 0x8183, 1, records.length, 0, 0);
  server.send([head, query.subarray(12, at + 5), ...records], from.port, from.address);
});

const systemServers = dns.getServers();
let node: TestNode;
let port: number;
let trust: string;

beforeAll(async () => {
  await once(server.bind(0, "127.0.0.1"), "listening");
  dns.setServers([`127.0.0.1:${server.address().port}`]);
  node = await startTestNode("https");
  port = Number(node.endpoint.split(":").at(-1));
  trust = `--cacert=${join(node.directory, "data", "fixtures", "client", "cert.pem")}`;
});

afterAll(async () => {
  dns.setServers(systemServers);
  server.close();
  await node?.stop();
});

const ctl = (...words: string[]) => run(kvorumctl, ["-d", "a.test", ...words]);

test("the records name the endpoints, with --discovery-srv-name as a suffix", async () => {
  zone = { "_etcd-client-ssl-x._tcp.a.test": [[0, port]] };
  const ran = await ctl(trust, "--discovery-srv-name=x", "put", "k", "v");
  expect(ran).toMatchObject({ code: 0, out: "OK\n", err: "" });
});

test("endpoints with TLS come first, then by priority", async () => {
  zone = {
    "_etcd-client._tcp.a.test": [[0, 3]],
    "_etcd-client-ssl._tcp.a.test": [
      [2, 2],
      [1, 1],
    ],
  };
  // This verb lists its endpoints, and connects to none if there are several.
  const { err } = await ctl("snapshot", "save", join(node.directory, "none"));
  expect(err).toContain("[https://127.0.0.1:1 https://127.0.0.1:2 http://127.0.0.1:3]");
});

test("a plain endpoint is left out if TLS is asked for", async () => {
  zone = { "_etcd-client._tcp.a.test": [[0, 3]], "_etcd-client-ssl._tcp.a.test": [[0, port]] };
  const err = 'ignoring discovered insecure endpoint "http://127.0.0.1:3"\n';
  expect(await ctl(trust, "put", "k", "v")).toMatchObject({ code: 0, err });
});

test("without records no default endpoint is asked", async () => {
  zone = {};
  expect(await ctl("get", "k")).toMatchObject({
    code: 1,
    err:
      "Error: dns lookup errors: lookup _etcd-client-ssl._tcp.a.test: no such host and " +
      "lookup _etcd-client._tcp.a.test: no such host\n",
  });
});

test("--insecure-discovery=false drops plain endpoints", async () => {
  zone = { "_etcd-client._tcp.a.test": [[0, port]] };
  const { code, err } = await ctl("--insecure-discovery=false", "get", "k");
  expect(code).toBe(1);
  expect(err).toMatch(/^ignoring discovered insecure endpoint "http:.*\nError: no secure endpoint/);
});

test("--insecure-discovery=false wants a certificate for the domain", async () => {
  zone = { "_etcd-client-ssl._tcp.a.test": [[0, port]] };
  const { code, err } = await ctl(trust, "--insecure-discovery=false", "get", "k");
  expect([code, err]).toEqual([
    1,
    expect.stringContaining("does not match certificate's altnames"),
  ]);
});

test("--insecure-discovery=false speaks TLS to the domain without any TLS flag", async () => {
  const names = new Set<string>();
  const listener = createServer({
    SNICallback(name, done) {
      names.add(name);
      done(new Error("no certificate"));
    },
  });
  onTestFinished(() => void listener.close());
  await once(listener.listen(0, "127.0.0.1"), "listening");
  zone = { "_etcd-client-ssl._tcp.a.test": [[0, (listener.address() as AddressInfo).port]] };
  await ctl("--insecure-discovery=false", "get", "k");
  expect([...names]).toEqual(["a.test"]);
});

test("nothing is looked up with --endpoints, or by a verb that needs no cluster", async () => {
  asked.length = 0;
  expect(await ctl(trust, `--endpoints=${node.endpoint}`, "get", "none")).toMatchObject({
    code: 0,
    err: expect.stringContaining("--discovery-srv is ignored"),
  });
  expect(await ctl("version")).toMatchObject({ code: 0, err: "" });
  expect(asked).toEqual([]);
});
