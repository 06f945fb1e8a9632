import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect as connectPlain } from "node:net";
import { join } from "node:path";
import { type ConnectionOptions, connect, type Server } from "node:tls";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { TlsConfig } from "../config/config.ts";
import { parseListenUrl } from "../config/listen-url.ts";
import type { LogFields, Logger } from "../observe/logger.ts";
import { recordingLogger } from "../observe/testing/recording-logger.ts";
import { createDialTls } from "./dial-tls.ts";
import { usesClientTls, usesMetricsTls } from "./listener-scheme.ts";
import { createServerTls } from "./server-tls.ts";
import {
  bySerialOf,
  EXTENSIONS,
  fileOf,
  type Issued,
  issue,
  issueCa,
  revoke,
} from "./testing/issue.ts";
import { MUTUAL_TLS, SERVER_TLS, testAuthority, tlsFile } from "./testing/test-tls.ts";

interface Line {
  readonly message: string;
  readonly fields: LogFields;
}

function recorder(): { readonly logger: Logger; readonly lines: Line[] } {
  const lines: Line[] = [];
  return {
    logger: recordingLogger((_, message, fields) => lines.push({ message, fields })),
    lines,
  };
}

const open: Server[] = [];
let directory: string;
beforeEach(() => {
  directory = scratchDirectory("tls");
});
afterEach(() => {
  for (const server of open.splice(0)) server.close();
});

async function serve(
  config: TlsConfig,
  { logger } = recorder(),
  handshakeTimeoutMs?: number,
): Promise<number> {
  const tls = createServerTls({ config, logger, endpoint: "client", handshakeTimeoutMs });
  const server = tls.createServer((socket) => {
    socket.on("error", () => {});
    socket.end("welcome");
  });
  open.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

interface Visit {
  readonly text: string;
  readonly commonName?: string | readonly string[] | undefined;
  readonly protocol?: string | null;
  readonly cipher?: string;
  readonly alpn?: string | false | null;
}

/** Connects, reads to the end, and tells what was seen; `text` is "refused" for any failure. */
function visit(port: number, options: ConnectionOptions = {}): Promise<Visit> {
  return new Promise((resolve) => {
    const ca = testAuthority();
    const socket = connect({ host: "127.0.0.1", port, ca, ...options });
    let text = "";
    let seen: Omit<Visit, "text"> = {};
    socket.on("secureConnect", () => {
      seen = {
        commonName: socket.getPeerCertificate().subject.CN,
        protocol: socket.getProtocol(),
        cipher: socket.getCipher().standardName,
        alpn: socket.alpnProtocol,
      };
    });
    socket.on("data", (part) => {
      text += part.toString();
    });
    socket.on("error", () => {});
    socket.on("close", () => resolve({ ...seen, text: text || "refused" }));
  });
}

function asClient(name: string): ConnectionOptions {
  return { cert: readFileSync(tlsFile(`${name}.pem`)), key: readFileSync(tlsFile(`${name}.key`)) };
}

describe("a TLS listener", () => {
  it("serves its certificate and speaks h2 and http/1.1", async () => {
    const port = await serve(SERVER_TLS);
    const seen = await visit(port, { ALPNProtocols: ["h2"] });
    expect(seen).toMatchObject({ text: "welcome", commonName: "server-one", alpn: "h2" });
    expect((await visit(port, { ALPNProtocols: ["http/1.1"] })).alpn).toBe("http/1.1");
    expect((await visit(port, { ALPNProtocols: ["http/1.1", "h2"] })).alpn).toBe("h2");
    expect((await visit(port)).protocol).toBe("TLSv1.3");
  });

  it("keeps to its versions and cipher suites", async () => {
    const suite = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256";
    const old = await serve({ ...SERVER_TLS, maxVersion: "TLS1.2", cipherSuites: [suite] });
    expect(await visit(old)).toMatchObject({ protocol: "TLSv1.2", cipher: suite });
    const modern = await serve({ ...SERVER_TLS, minVersion: "TLS1.3" });
    expect((await visit(modern, { maxVersion: "TLSv1.2" })).text).toBe("refused");
    expect((await visit(modern)).text).toBe("welcome");
  });

  it.each([
    [{}, MUTUAL_TLS, "refused"],
    [asClient("client"), MUTUAL_TLS, "welcome"],
    [asClient("stranger"), MUTUAL_TLS, "refused"],
    [{}, { ...SERVER_TLS, trustedCaFile: tlsFile("ca.pem") }, "refused"],
    [asClient("client"), { ...MUTUAL_TLS, allowedCommonNames: ["x", "alice"] }, "welcome"],
    [asClient("revoked"), { ...MUTUAL_TLS, allowedCommonNames: ["alice"] }, "refused"],
    [asClient("client"), { ...MUTUAL_TLS, allowedHostnames: ["x", "client.example"] }, "welcome"],
    [asClient("client"), { ...MUTUAL_TLS, allowedHostnames: ["a.wild.example"] }, "welcome"],
    [asClient("client"), { ...MUTUAL_TLS, allowedHostnames: ["alice"] }, "refused"],
    [asClient("client"), { ...MUTUAL_TLS, crlFile: tlsFile("crl.der") }, "welcome"],
    [asClient("revoked"), { ...MUTUAL_TLS, crlFile: tlsFile("crl.der") }, "refused"],
    [asClient("revoked"), { ...MUTUAL_TLS, crlFile: tlsFile("crl-empty.pem") }, "welcome"],
    [asClient("client"), { ...MUTUAL_TLS, crlFile: tlsFile("ca.pem") }, "refused"],
  ] as const)("decides on a client, case %#", async (client, config, text) => {
    const port = await serve(config);
    expect((await visit(port, { ...client })).text).toBe(text);
  });

  it("trusts an authority that is no root, as does a member that calls it", async () => {
    const files = { certFile: tlsFile("branch.pem"), keyFile: tlsFile("branch.key") };
    const config = { ...MUTUAL_TLS, ...files, trustedCaFile: tlsFile("intermediate.pem") };
    const port = await serve(config);
    expect((await visit(port, createDialTls(config, recordingLogger()).options())).text).toBe(
      "welcome",
    );
    const other = { ...asClient("client"), rejectUnauthorized: false };
    expect((await visit(port, other)).text).toBe("refused");
  });

  it.each(["TLSv1.2", "TLSv1.3"] as const)("verifies a client anew in %s", async (maxVersion) => {
    const port = await serve(MUTUAL_TLS);
    const options = { host: "127.0.0.1", port, ca: testAuthority(), maxVersion };
    let session: Buffer | undefined;
    const first = connect({ ...options, ...asClient("client") }).resume();
    first.on("session", (given) => {
      session = given;
    });
    await once(first, "close");
    expect((await visit(port, { ...options, session })).text).toBe("refused");
  });

  it("says in the log why it refused", async () => {
    const record = recorder();
    const port = await serve({ ...MUTUAL_TLS, crlFile: tlsFile("crl.der") }, record);
    await visit(port, asClient("revoked"));
    await visit(port, asClient("stranger"));
    await expect.poll(() => record.lines.length).toBe(2);
    expect(record.lines[0]).toMatchObject({
      message: "rejected connection on client endpoint",
      fields: { error: "transport: certificate serial ff2002 revoked" },
    });
    for (const { fields } of record.lines)
      expect(fields?.["remote-addr"]).toMatch(/^127\.0\.0\.1:\d+$/);
    expect(record.lines[1]).toMatchObject({
      message: "rejected connection on client endpoint",
      fields: { error: "DEPTH_ZERO_SELF_SIGNED_CERT" },
    });
  });

  it("says in etcd's words why a handshake failed", async () => {
    const record = recorder();
    const port = await serve(MUTUAL_TLS, record);
    const said = async (send: () => Promise<unknown>) => {
      const count = record.lines.length;
      await send();
      await expect.poll(() => record.lines.length).toBe(count + 1);
      return record.lines[count]!.fields?.error;
    };
    const plain = (text: string) => () =>
      new Promise<void>((resolve) => {
        const socket = connectPlain(port, "127.0.0.1", () => socket.write(text));
        socket.on("error", () => {});
        socket.once("close", () => resolve());
      });
    const noTls = "tls: first record does not look like a TLS handshake";
    expect(await said(plain("GET /health HTTP/1.1\r\n\r\n"))).toBe(noTls);
    expect(await said(plain("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"))).toBe(noTls);
    expect(await said(() => visit(port))).toBe("tls: client didn't provide a certificate");
    const mismatch = { ...asClient("client"), ciphers: "TLS_AES_128_CCM_SHA256" };
    expect(await said(() => visit(port, mismatch))).toMatch(/^tls: no cipher suite/);
  });
});

describe("a handshake that never ends", () => {
  it.each([
    ["without a byte", 0],
    ["after half a record", 60],
    ["byte by byte", 1],
  ])("ends the connection: %s", async (_, length) => {
    const record = recorder();
    const port = await serve(SERVER_TLS, record, 100);
    const hello = Buffer.alloc(4000);
    hello.set([0x16, 3, 1, 0x0f, 0x9b, 1, 0, 0x0f, 0x97, 3, 3]);
    const socket = connectPlain(port, "127.0.0.1");
    socket.on("error", () => {});
    let sent = length;
    socket.write(hello.subarray(0, sent));
    const timer = setInterval(() => {
      if (length === 1) socket.write(hello.subarray(sent, ++sent));
    }, 20);
    await new Promise((resolve) => socket.once("close", resolve));
    clearInterval(timer);
    expect(record.lines[0]?.fields?.error).toBe("TLS handshake timeout");
  });
});

it("a handshake that waited in the socket while the process stood still goes on", async () => {
  const record = recorder();
  const port = await serve(SERVER_TLS, record, 800);
  const accepted = new Promise((resolve) => open.at(-1)!.once("connection", resolve));
  const plain = connectPlain(port, "127.0.0.1");
  await accepted;
  const visited = visit(port, { socket: plain });
  // After IO, so that timers come next.
  setImmediate(standStill, 900);
  expect((await visited).text).toBe("welcome");
  expect(record.lines).toEqual([]);
});

function standStill(forMs: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs);
}

describe("changed files", () => {
  function place(name: string, seconds: number): TlsConfig {
    const certFile = join(directory, "cert.pem");
    const keyFile = join(directory, "key.pem");
    copyFileSync(tlsFile(`${name}.pem`), certFile);
    copyFileSync(tlsFile(`${name}.key`), keyFile);
    for (const path of [certFile, keyFile]) utimesSync(path, seconds, seconds);
    return { ...SERVER_TLS, certFile, keyFile };
  }

  it("serve the next connection, with and without a server name", async () => {
    const port = await serve(place("server", 1000));
    expect((await visit(port)).commonName).toBe("server-one");
    place("server-next", 2000);
    expect((await visit(port)).commonName).toBe("server-two");
    expect((await visit(port, { servername: "localhost" })).commonName).toBe("server-two");
  });

  it("that don't fit together leave the old ones in use", async () => {
    const record = recorder();
    const config = place("server", 1000);
    const port = await serve(config, record);
    copyFileSync(tlsFile("server-next.pem"), config.certFile!);
    expect(await visit(port)).toMatchObject({ text: "welcome", commonName: "server-one" });
    expect(record.lines[0]?.message).toMatch(/^failed to reload certificate files/);
    rmSync(config.certFile!);
    expect((await visit(port)).commonName).toBe("server-one");
    place("server-next", 3000);
    expect((await visit(port)).commonName).toBe("server-two");
  });

  it("of which the key is of another type leave the old ones in use", async () => {
    const config = place("server", 1000);
    const port = await serve(config);
    const { privateKey } = generateKeyPairSync("ed25519");
    writeFileSync(config.keyFile!, privateKey.export({ type: "pkcs8", format: "pem" }));
    expect((await visit(port)).text).toBe("welcome");
  });

  it("of revocations apply at once", async () => {
    const crlFile = join(directory, "crl");
    copyFileSync(tlsFile("crl-empty.pem"), crlFile);
    const port = await serve({ ...MUTUAL_TLS, crlFile });
    expect((await visit(port, asClient("revoked"))).text).toBe("welcome");
    copyFileSync(tlsFile("crl.der"), crlFile);
    expect((await visit(port, asClient("revoked"))).text).toBe("refused");
    writeFileSync(crlFile, "broken");
    expect((await visit(port, asClient("client"))).text).toBe("refused");
  });
});

describe("files as other programs save them", () => {
  it("may be joined with their byte order marks", async () => {
    const trustedCaFile = join(directory, "ca.pem");
    writeFileSync(
      trustedCaFile,
      `${testAuthority()}\ufeff${readFileSync(tlsFile("intermediate.pem"))}`,
    );
    const port = await serve({ ...SERVER_TLS, trustedCaFile });
    expect((await visit(port, asClient("branch"))).text).toBe("welcome");
  });

  it("may have an authority that is commented out, or cut off", async () => {
    const trustedCaFile = join(directory, "ca.pem");
    const other = readFileSync(tlsFile("stranger.pem"), "latin1");
    const parts = [other.replace(/^(?=.)/gm, "# "), `${other.slice(0, 200)}\n`, testAuthority()];
    writeFileSync(trustedCaFile, parts.join(""));
    const port = await serve({ ...SERVER_TLS, trustedCaFile });
    expect((await visit(port, asClient("client"))).text).toBe("welcome");
    expect((await visit(port, asClient("stranger"))).text).toBe("refused");
  });

  it("serve", async () => {
    const certFile = join(directory, "cert.pem");
    const keyFile = join(directory, "key.pem");
    const trustedCaFile = join(directory, "ca.pem");
    const text = (name: string) => readFileSync(tlsFile(name), "latin1");
    writeFileSync(certFile, `\ufeff${text("server.pem")}`);
    writeFileSync(keyFile, `\ufeff${text("server.key").replaceAll("\n", "\r\n")}`);
    writeFileSync(trustedCaFile, `Büro\n${text("ca.pem")}\x1a`, "latin1");
    const port = await serve({ ...SERVER_TLS, certFile, keyFile, trustedCaFile });
    expect((await visit(port, asClient("client"))).text).toBe("welcome");
  });
});

describe("while a CA is replaced", async () => {
  const old = await issueCa();
  const renewed = await issueCa({ keys: old.keys });
  const second = await issueCa();
  const named = { by: old, extensions: [bySerialOf(old)] };
  const middle = await issueCa({ subject: "CN=middle", ...named });

  async function greeting(trusted: Issued[], { cert, key }: Issued, crl?: Buffer) {
    const trustedCaFile = fileOf(Buffer.concat(trusted.map((ca) => fileContent(ca))));
    const port = await serve({ ...SERVER_TLS, trustedCaFile, crlFile: crl && fileOf(crl) });
    return (await visit(port, { cert, key })).text;
  }
  const fileContent = ({ parsed }: Issued) => Buffer.from(`${parsed.toString("pem")}\n`);

  it("the clients of a renewed one are served", async () => {
    const leaf = await issue(named);
    expect(await greeting([renewed], leaf)).toBe("welcome");
    const withOld = { ...leaf, cert: Buffer.concat([leaf.cert, old.cert]) };
    expect(await greeting([renewed], withOld)).toBe("welcome");
    expect(await greeting([renewed], await issue({ by: middle }))).toBe("welcome");
    const expired = await issueCa({ keys: old.keys, days: [-2, -1] });
    const ofExpired = await issue({ by: expired, extensions: [bySerialOf(expired)] });
    expect(await greeting([expired, renewed], ofExpired)).toBe("welcome");
    expect(await greeting([expired], ofExpired)).toBe("refused");
  });

  it("the clients of both CAs of one name are served", async () => {
    for (const by of [old, second]) {
      expect(await greeting([old, second], await issue({ by }))).toBe("welcome");
      const below = await issueCa({ subject: "CN=middle", by });
      expect(await greeting([old, second], await issue({ by: below }))).toBe("welcome");
    }
  });

  it("a chain with a bad link is refused", async () => {
    const below = (options: Parameters<typeof issue>[0]) =>
      issue({ subject: "CN=middle", by: old, ...options }).then((by) => issue({ by }));
    const asCa = [...named.extensions, EXTENSIONS.ca];
    const refused = [
      await issue({ by: second }),
      await issue({ ...named, days: [-2, -1] }),
      await issue({ by: { ...middle, keys: second.keys } }),
      await below(named),
      await below({ extensions: asCa, days: [-2, -1] }),
      await below({ extensions: [...asCa, EXTENSIONS.onlyATest] }),
      await below({ extensions: [...asCa, EXTENSIONS.serverOnly] }),
      await below({ extensions: [...asCa, EXTENSIONS.signing] }),
    ];
    for (const leaf of refused) expect(await greeting([renewed], leaf)).toBe("refused");
    const last = await issue({ subject: "CN=ca", keys: old.keys, extensions: [EXTENSIONS.lastCa] });
    expect(await greeting([last], await issue(named))).toBe("welcome");
    expect(await greeting([last], await issue({ by: middle }))).toBe("refused");
  });

  it("revocations still apply, also to an intermediate that the client leaves out", async () => {
    const [leaf, other] = [await issue(named), await issue(named)];
    const crl = await revoke({ ca: old, revoked: leaf });
    expect(await greeting([renewed], other, crl)).toBe("welcome");
    expect(await greeting([renewed], leaf, crl)).toBe("refused");
    const ofMiddle = await revoke({ ca: old, revoked: middle });
    for (const form of [{ extensions: [bySerialOf(other)] }, { subject: "CN=middle" }]) {
      const alone = await issue({ by: { ...middle, isRoot: true }, ...form });
      expect(await greeting([old, middle], alone, crl)).toBe("welcome");
      expect(await greeting([old, middle], alone, ofMiddle)).toBe("refused");
    }
  });
});

describe("a wrong configuration", () => {
  it.each([
    [
      { keyFile: undefined },
      /^KeyFile and CertFile must both be present\[key: , cert: .*server\.pem\]$/,
    ],
    [{ certFile: "/nope.pem" }, /^open \/nope\.pem: no such file or directory$/],
    [{ keyFile: tlsFile("client.key") }, /key values mismatch.*server\.pem, .*client\.key\)$/],
    [{ certFile: tlsFile("server.key") }, /server\.key holds no certificate but EC PRIVATE KEY/],
    [
      { clientKeyFile: "k" },
      /^ClientKeyFile and ClientCertFile must both be present or both absent: key: k, cert: \]$/,
    ],
    [
      { allowedCommonNames: ["a", "b"], allowedHostnames: ["h"] },
      /^AllowedCNs and AllowedHostnames are mutually exclusive \(cns=\["a" "b"\], hostnames=\["h"\]\)$/,
    ],
  ])("%j stops the start", (change, message) => {
    const { logger } = recorder();
    const config = { ...SERVER_TLS, ...change };
    expect(() => createServerTls({ config, logger, endpoint: "client" })).toThrow(message);
  });

  it("with a damaged authority trusts the others, and is refused if there are none", async () => {
    const config = { ...SERVER_TLS, trustedCaFile: join(directory, "ca.pem") };
    const damaged = testAuthority().toString().replace(/\n.+/, "");
    const problem = `${config.trustedCaFile} has a corrupt certificate, number 1`;
    writeFileSync(config.trustedCaFile, damaged);
    await expect(serve(config)).rejects.toThrow(problem);
    writeFileSync(config.trustedCaFile, damaged + testAuthority());
    const { logger, lines } = recorder();
    createServerTls({ config, logger, endpoint: "client" });
    expect(JSON.stringify(lines)).toContain(problem);
    expect((await visit(await serve(config), asClient("client"))).text).toBe("welcome");
  });

  it("is told from the scheme", () => {
    const url = (text: string) => {
      const parsed = parseListenUrl(text);
      if (parsed.kind === "error") throw new Error(parsed.message);
      return parsed.value;
    };
    const bare = { ...SERVER_TLS, certFile: undefined, keyFile: undefined };
    const record = recorder();
    expect(usesClientTls(url("https://127.0.0.1:1"), SERVER_TLS, record.logger)).toBe(true);
    expect(usesClientTls(url("http://127.0.0.1:1"), bare, record.logger)).toBe(false);
    expect(record.lines).toHaveLength(0);
    expect(usesClientTls(url("unix:///s"), MUTUAL_TLS, record.logger)).toBe(false);
    expect(record.lines).toHaveLength(2);
    expect(() => usesClientTls(url("https://127.0.0.1:1"), bare, record.logger)).toThrow(
      "TLS key/cert (--cert-file, --key-file) must be provided for client url https://127.0.0.1:1 with HTTPS scheme",
    );
    expect(() => usesMetricsTls(url("https://127.0.0.1:1"), bare)).toThrow(
      "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url",
    );
    expect(usesMetricsTls(url("http://127.0.0.1:1"), bare)).toBe(false);
  });
});
