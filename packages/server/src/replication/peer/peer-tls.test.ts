import { once } from "node:events";
import { copyFileSync, readFileSync, rmSync, utimesSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { connect, createServer as createTlsServer } from "node:tls";
import { fileURLToPath } from "node:url";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { MessageType } from "@kvorum/raft";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { TlsConfig } from "../../shared/config/config.ts";
import type { LogFields } from "../../shared/observe/logger.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { createDialTls } from "../../shared/tls/dial-tls.ts";
import type { HostResolver } from "../../shared/tls/san-check.ts";
import { createServerTls } from "../../shared/tls/server-tls.ts";
import { MUTUAL_TLS, SERVER_TLS, tlsFile } from "../../shared/tls/testing/test-tls.ts";
import { PeerClient } from "./peer-client.ts";
import { messageOf } from "./testing/messages.ts";
import {
  areConnected,
  type LogLine,
  TestCluster,
  type TestMember,
} from "./testing/test-cluster.ts";

const peerFile = (name: string) => fileURLToPath(new URL(`testdata/${name}`, import.meta.url));
/** Clients of that authority have names that no address goes with; servers are for servers only. */
const BASE: TlsConfig = MUTUAL_TLS;
/** As members really are: one certificate for both sides. */
const MEMBER: TlsConfig = {
  ...BASE,
  certFile: peerFile("member.pem"),
  keyFile: peerFile("member.key"),
  trustedCaFile: peerFile("ca.pem"),
};
const as = (name: string) => ({
  clientCertFile: tlsFile(`${name}.pem`),
  clientKeyFile: tlsFile(`${name}.key`),
});
const NO_NAMES: HostResolver = { namesOf: async () => [], addressesOf: async () => [] };

const cluster = new TestCluster();
let directory: string;
beforeEach(() => {
  directory = scratchDirectory("peer-tls");
});
afterEach(async () => {
  await cluster.stop();
});

async function start(
  id: bigint,
  config: {
    readonly server?: TlsConfig;
    readonly dial?: TlsConfig;
    readonly resolver?: HostResolver;
  },
): Promise<TestMember & { readonly tlsLog: LogLine[] }> {
  const tlsLog: LogLine[] = [];
  const write = (message: string, fields?: LogFields) => {
    // The listener also warns that BASE's certificate is for servers only.
    if (message.startsWith("rejected connection")) tlsLog.push({ message, fields });
  };
  const logger = { debug: write, info: write, warn: write, error: write, fatal: write };
  const serverTls = createServerTls({
    config: config.server ?? BASE,
    logger,
    endpoint: "peer",
    resolver: config.resolver ?? NO_NAMES,
  });
  const dialTls = createDialTls(config.dial ?? config.server ?? BASE, recordingLogger());
  return { ...(await cluster.start({ id, serverTls, dialTls })), tlsLog };
}

/** Whether a member that dials like this gets its streams from one with that listener. */
async function isWelcome(server: TlsConfig, dial: TlsConfig, resolver = NO_NAMES) {
  const one = await start(1n, { server, resolver });
  const two = await start(2n, { dial });
  one.transport.addPeer(2n, []);
  two.transport.addPeer(1n, [one.url]);
  const isUp = () => two.transport.connectedSinceMs(1n) !== undefined;
  const isRefused = () => one.tlsLog.length > 0;
  await expect.poll(() => isUp() || isRefused()).toBe(true);
  return { isUp: isUp(), reason: one.tlsLog[0]?.fields?.error };
}

describe("members with certificates", () => {
  it("talk over TLS", async () => {
    const one = await start(1n, { server: MEMBER });
    const two = await start(2n, { server: MEMBER });
    cluster.introduce([one, two]);
    await expect.poll(() => areConnected([one, two])).toBe(true);
    one.transport.send([messageOf({ type: MessageType.Heartbeat, to: 2n, from: 1n, term: 1 })]);
    await expect.poll(() => two.host.stepped.length).toBe(1);
  });

  it("made by themselves are not verified", async () => {
    const server = {
      ...BASE,
      certFile: tlsFile("stranger.pem"),
      keyFile: tlsFile("stranger.key"),
      trustedCaFile: undefined,
      clientCertAuth: false,
      autoTls: true,
    };
    expect(await isWelcome(server, { ...server })).toMatchObject({ isUp: true });
  });

  it("take up changed ones", async () => {
    const certFile = join(directory, "cert.pem");
    const keyFile = join(directory, "key.pem");
    const place = (name: string, seconds: number) => {
      copyFileSync(tlsFile(`${name}.pem`), certFile);
      copyFileSync(tlsFile(`${name}.key`), keyFile);
      for (const path of [certFile, keyFile]) utimesSync(path, seconds, seconds);
    };
    place("server", 1000);
    const dial = createDialTls({ ...BASE, certFile, keyFile }, recordingLogger());
    const before = dial.options();
    expect(dial.options()).toBe(before);
    place("server-next", 2000);
    expect(dial.options().cert).not.toEqual(before.cert);
    expect(before.secureContext).toBeDefined();
    expect(dial.options().secureContext).not.toBe(before.secureContext);
    const lastGood = dial.options();
    copyFileSync(tlsFile("server.pem"), certFile);
    expect(dial.options()).toBe(lastGood);
    expect(() => createDialTls({ ...BASE, certFile, keyFile }, recordingLogger())).toThrow(
      `key values mismatch (${certFile}, ${keyFile}`,
    );
    rmSync(certFile);
    expect(dial.options()).toBe(lastGood);
    place("server", 3000);
    expect(dial.options().cert).toEqual(before.cert);
    expect(() =>
      createDialTls({ ...BASE, certFile: join(directory, "none") }, recordingLogger()),
    ).toThrow(/^open .*none: no such file or directory$/);
  });
});

describe("a dialing member", () => {
  const skip = { ...BASE, skipClientSanVerification: true };

  it.each([
    ["with the right certificate", skip, { ...BASE, ...as("client") }, undefined],
    ["with a stranger's", skip, { ...BASE, ...as("stranger") }, "DEPTH_ZERO_SELF_SIGNED_CERT"],
    [
      "with another common name",
      { ...skip, allowedCommonNames: ["bob"] },
      { ...BASE, ...as("client") },
      "client certificate authentication failed",
    ],
    [
      "with another host name",
      { ...skip, allowedHostnames: ["other.example"] },
      { ...BASE, ...as("client") },
      "client certificate authentication failed",
    ],
    [
      "with a revoked certificate",
      { ...skip, crlFile: tlsFile("crl.der") },
      { ...BASE, ...as("revoked") },
      "transport: certificate serial ff2002 revoked",
    ],
    ["without names in its certificate", BASE, { ...BASE, ...as("revoked") }, undefined],
    ["from the address in its certificate", MEMBER, MEMBER, undefined],
    [
      "from another address",
      MEMBER,
      {
        ...MEMBER,
        clientCertFile: peerFile("elsewhere.pem"),
        clientKeyFile: peerFile("elsewhere.key"),
      },
      "x509: certificate is valid for 10.9.8.7, not 127.0.0.1",
    ],
    [
      "from a host that its certificate does not name",
      BASE,
      { ...BASE, ...as("client") },
      'tls: "127.0.0.1" does not match any of DNSNames ["client.example" "*.wild.example"]',
    ],
  ])("%s", async (_, server, dial, reason) => {
    expect(await isWelcome(server, dial)).toEqual({ isUp: reason === undefined, reason });
  });

  it("from a host that its certificate names is welcome", async () => {
    const dial = { ...BASE, ...as("client") };
    const forward = { ...NO_NAMES, addressesOf: async () => ["10.0.0.1", "127.0.0.1"] };
    expect(await isWelcome(BASE, dial, forward)).toMatchObject({ isUp: true });
    await cluster.stop();
    const reverse = { ...NO_NAMES, namesOf: async () => ["a.wild.example."] };
    expect(await isWelcome(BASE, dial, reverse)).toMatchObject({ isUp: true });
  });

  it.each([
    ["of another authority", { trustedCaFile: tlsFile("stranger.pem") }, /certificate/],
    ["of no known authority", { trustedCaFile: undefined }, /certificate/],
    ["with another common name", { allowedCommonNames: ["someone-else"] }, /authentication failed/],
  ])("leaves a listener with a certificate %s", async (_, change, reason) => {
    const { port } = new URL((await start(1n, { server: SERVER_TLS })).url);
    const dial = async (config: TlsConfig) => {
      const options = createDialTls(config, recordingLogger()).options();
      const socket = connect({ ...options, host: "127.0.0.1", port: Number(port) });
      await once(socket, "secureConnect").finally(() => socket.destroy());
    };
    await dial(BASE);
    await expect(dial({ ...BASE, ...change })).rejects.toThrow(reason);
  });
});

describe.each(["TLS1.2", "TLS1.3"] as const)("over %s, the error of a member", (maxVersion) => {
  const HINT = /refused this member's certificate.*log.*rejected connection on peer endpoint/;
  const errorAt = (url: string, dial: Partial<TlsConfig>) => {
    const dialTls = createDialTls({ ...BASE, ...dial, maxVersion }, recordingLogger());
    const client = new PeerClient({ clock: nodeClock, electionTimeoutMs: 20_000, dialTls });
    return client.getVersion({ url, timeoutMs: 20_000 }).then(String, ({ message }) => message);
  };
  const urlOf = async (server: ReturnType<typeof createServer>) => {
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  };

  it.each([
    ["a stranger's certificate", as("stranger")],
    ["another common name", as("client")],
    ["no certificate", { certFile: undefined, keyFile: undefined }],
  ])("with %s names the likely cause", async (_, dial) => {
    const { url } = await start(1n, { server: { ...BASE, allowedCommonNames: ["bob"] } });
    expect(await errorAt(url, dial)).toMatch(HINT);
  });

  it("blames no certificate for a proxy without a backend, or a response that breaks off", async () => {
    const proxy = createServer((socket) => socket.once("data", () => socket.destroy()));
    const [cert, key] = [BASE.certFile, BASE.keyFile].map((path) => readFileSync(path!));
    const broken = createTlsServer({ cert, key }, (socket) => socket.resume().end("HTTP/1.1 2"));
    for (const server of [proxy, broken]) {
      const error = await errorAt(await urlOf(server), {});
      expect(error).toMatch(/^GET .*(disconnected|hang up)/);
      expect(error).not.toMatch(HINT);
    }
  });
});
