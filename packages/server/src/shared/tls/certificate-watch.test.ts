import { writeFileSync } from "node:fs";
import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import type { TlsConfig } from "../config/config.ts";
import { recordingLogger } from "../observe/testing/recording-logger.ts";
import { CertificateWatch, type CertificateWatchOptions } from "./certificate-watch.ts";
import { fileOf, type Issued, issue, issueCa } from "./testing/issue.ts";
import { SERVER_TLS } from "./testing/test-tls.ts";

const DAY_MS = 86_400_000;

const filesOf = ({ cert, key }: Issued) => ({ certFile: fileOf(cert), keyFile: fileOf(key) });

/** Watches a member that has this configuration on one of its ports. */
function watching(port: "client" | "peer", tls: Partial<TlsConfig>, scheme = "https") {
  const clock = new SimulatedClock(Date.now());
  const lines: string[] = [];
  const logger = recordingLogger((level, _, { subject }) => {
    if (level !== "debug") lines.push(`${level} ${subject}`);
  });
  const none = { clientUrls: [], clientHttpUrls: [], metricsUrls: [], peerUrls: [] };
  const config = {
    clientTls: SERVER_TLS,
    peerTls: SERVER_TLS,
    [`${port}Tls`]: { ...SERVER_TLS, ...tls },
    listen: { ...none, [`${port}Urls`]: [{ scheme }] },
    clustering: { advertisePeerUrls: [] },
  } as unknown as CertificateWatchOptions["config"];
  return { watch: new CertificateWatch({ config, clock, logger }), clock, lines };
}

test("every certificate of every file is listed once", async () => {
  const root = await issueCa({ subject: "CN=root" });
  const by = await issueCa({ subject: "CN=branch", by: root });
  const other = await issueCa({ subject: "CN=other", days: [-100, 1] });
  const dialer = filesOf(await issue({ subject: "", by: root }));
  const { watch } = watching("peer", {
    ...filesOf(await issue({ by })),
    trustedCaFile: fileOf(Buffer.concat([root.cert, other.cert])),
    clientCertFile: dialer.certFile,
    clientKeyFile: dialer.keyFile,
  });
  expect(watch.list().map((one) => [one.flag, one.position, one.subject, one.isExpiring])).toEqual([
    ["peer-cert-file", 1, "CN=leaf", false],
    ["peer-cert-file", 2, "CN=branch", false],
    ["peer-trusted-ca-file", 1, "CN=root", false],
    ["peer-trusted-ca-file", 2, "CN=other", true],
    ["peer-client-cert-file", 1, "", false],
  ]);
});

test("a short-lived certificate is quiet until its last tenth, and an error after its end", async () => {
  const { clock, lines } = watching("client", filesOf(await issue({ days: [0, 1] })));
  const skip = (days: number) => {
    clock.jumpWall(days * DAY_MS);
    clock.advance(60_000);
    return lines.splice(0);
  };
  expect(skip(0.85)).toEqual([]);
  expect(skip(0.1)).toEqual(["warn CN=leaf"]);
  expect(skip(0.1)).toEqual(["error CN=leaf"]);
  clock.advance(3_600_000);
  expect(lines).toEqual(["error CN=leaf"]);
});

test.for([
  [91, false],
  [89, true],
] as const)(
  "with a start 50 years ago and %d days left, expiring is %s",
  async ([left, isExpiring]) => {
    const { watch } = watching("client", filesOf(await issue({ days: [-50 * 365, left] })));
    expect(watch.list()).toMatchObject([{ isExpiring }]);
  },
);

test("a renewal counts only once its key fits, since the old pair serves until then", async () => {
  const files = filesOf(await issue({ days: [-100, 1] }));
  const { watch } = watching("client", files);
  const renewed = await issue({ days: [0, 100] });
  writeFileSync(files.certFile, renewed.cert);
  expect(watch.list()).toMatchObject([{ isExpiring: true }]);
  writeFileSync(files.keyFile, renewed.key);
  expect(watch.list()).toMatchObject([{ isExpiring: false }]);
});

test("certificates that nobody verifies are left out", async () => {
  const files = filesOf(await issue({ days: [-2, -1] }));
  expect(watching("client", files, "http").watch.list()).toEqual([]);
  expect(watching("peer", { ...files, autoTls: true }).watch.list()).toEqual([]);
  expect(watching("client", { ...files, autoTls: true }).lines).toEqual(["error CN=leaf"]);
});
