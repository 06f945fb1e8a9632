import { describe, expect, test } from "vitest";
import { Document } from "yaml";
import { type Flag, flags } from "./flags.ts";
import { parseConfig } from "./parse-config.ts";

interface Given {
  readonly flags?: string;
  readonly env?: Record<string, string>;
  readonly file?: string;
  /** The directories that hold a member's data. */
  readonly members?: readonly string[];
}

function parse({ flags = "", env = {}, file, members = [] }: Given) {
  const argv = flags.split(/\s+/).filter(Boolean);
  if (file !== undefined) argv.push("--config-file=f");
  const hasMember = (dataDir: string) => members.includes(dataDir);
  return parseConfig({ argv, env, hasMember, readFile: () => Buffer.from(file!) });
}

/** Why the start is refused, or "starts". */
function outcomeOf(given: Given): string {
  const result = parse(given);
  if (result.kind !== "error") return "starts";
  return String(
    result.lines[0] ?? result.notices.findLast(({ fields }) => fields?.error)?.fields?.error,
  );
}

const clients = (urls: string) => `--listen-client-urls=${urls} --advertise-client-urls=${urls}`;
const PAIR = "--cert-file=c --key-file=k";
const PEER_PAIR = "--peer-cert-file=c --peer-key-file=k";
const SECURE = `${clients("https://10.0.0.1:1")} ${PAIR}`;
const SECURE_PEER = `--listen-peer-urls=https://10.0.0.1:2 ${PEER_PAIR}`;
const MIXED = "--name=a --initial-cluster=a=http://localhost:2380,b=https://b:2";
const DISCOVERY = "--discovery-token=t --discovery-endpoints";

describe("a setting that is read, but would not be enforced", () => {
  test.each([
    [
      `${clients("http://10.0.0.1:1")} ${PAIR}`,
      "--cert-file would have no effect, since no URL in --listen-client-urls uses TLS",
    ],
    [`${clients("http://0.0.0.0:1")} --auto-tls`, "--auto-tls would have no effect, since no URL"],
    [`${clients("unix:///s")} --client-cert-auth`, "--client-cert-auth would have no effect"],
    [`${SECURE} --peer-trusted-ca-file=ca`, "no URL in --listen-peer-urls uses TLS"],
    [`${PEER_PAIR} --listen-peer-urls=http://10.0.0.1:2`, "--peer-cert-file would have no"],
    [`${MIXED} ${PEER_PAIR} --peer-client-cert-auth`, "--peer-client-cert-auth would have no"],
    [
      `${clients("https://10.0.0.1:1,http://0.0.0.0:3")} ${PAIR} --trusted-ca-file=ca`,
      "--trusted-ca-file would not keep anyone out of http://0.0.0.0:3",
    ],
    [`${SECURE} --trusted-ca-file=ca --listen-client-http-urls=http://[::]:3`, "http://[::]:3"],
    [
      `${clients("http://10.0.0.1:1")} ${PAIR} --trusted-ca-file=ca --listen-metrics-urls=https://10.0.0.1:3`,
      "would not keep anyone out of http://10.0.0.1:1",
    ],
    [
      `${SECURE_PEER} --listen-peer-urls=https://[::1]:2,http://10.0.0.1:4 --peer-trusted-ca-file=ca`,
      "would not keep anyone out of http://10.0.0.1:4",
    ],
    [
      `${clients("https://10.0.0.1:1")} --auto-tls --client-cert-auth --trusted-ca-file=ca`,
      "--client-cert-auth would have no effect with --auto-tls: give --cert-file and --key-file",
    ],
    [
      "--listen-peer-urls=https://10.0.0.1:2 --peer-auto-tls --peer-trusted-ca-file=ca",
      "--peer-trusted-ca-file would have no effect with --peer-auto-tls",
    ],
    [`${SECURE} --client-cert-auth`, "--client-cert-auth needs --trusted-ca-file"],
    [`${SECURE} --client-crl-file=r`, "--client-crl-file needs --trusted-ca-file"],
    [`${SECURE} --client-cert-allowed-hostname=h`, "needs --trusted-ca-file"],
    [`${SECURE_PEER} --peer-client-cert-auth`, "needs --peer-trusted-ca-file"],
    [`${SECURE_PEER} --peer-cert-allowed-cn=n`, "needs --peer-trusted-ca-file"],
    [`${DISCOVERY}=http://d:1 --discovery-cacert=ca`, "--discovery-cacert would have no effect"],
    [`${DISCOVERY}=d:1 --discovery-cacert=ca --discovery-insecure-skip-tls-verify`, "remove one"],
    [`${DISCOVERY}=d:1 --discovery-password=p`, "needs --discovery-user"],
    ["--bcrypt-cost=40", "--bcrypt-cost must be from 4 to 31 (set to 40)"],
    ["--auth-token=jwt,priv-key=k --auth-token-ttl=60", 'an option such as ",ttl=60s"'],
  ])("%s is refused", (flags, reason) => {
    expect(outcomeOf({ flags })).toContain(reason);
  });

  test.each([
    ...["http://127.0.0.1:3", "http://localhost:3", "http://[::1]:3", "unix:///s"].map(
      (plain) => `${clients(`https://10.0.0.1:1,${plain}`)} ${PAIR} --trusted-ca-file=ca`,
    ),
    `${SECURE} --trusted-ca-file=ca --listen-metrics-urls=http://0.0.0.0:3`,
    `${SECURE} --trusted-ca-file=ca ${PEER_PAIR}`,
    `${PAIR} --peer-auto-tls`,
    `${DISCOVERY}=http://d:1 --discovery-insecure-skip-tls-verify`,
    "--auth-token=jwt,priv-key=k,ttl=1m --auth-token-ttl=60",
    "--auth-token=jwt,priv-key=k --auth-token-ttl=600",
    `${PAIR} --listen-metrics-urls=https://0.0.0.0:3`,
    `${clients("https://10.0.0.1:1,http://10.0.0.1:1")} ${PAIR}`,
    `${SECURE} --auto-tls --trusted-ca-file=ca --client-crl-file=r`,
    `${MIXED} ${PEER_PAIR} --peer-trusted-ca-file=ca`,
    "--client-cert-auth=false --trusted-ca-file= --tls-min-version=TLS1.3 --bcrypt-cost=0",
  ])("%s starts", (flags) => {
    expect(outcomeOf({ flags })).toBe("starts");
  });
});

const FILE = `listen-client-urls: https://10.0.0.1:1
client-transport-security:
  cert-file: c
  key-file: k
`;
const MUTUAL = `${FILE}  trusted-ca-file: ca\n  client-cert-auth: true\n`;
const BACKUP = "backup-url: file:///b\n";

describe("a protection that is written where it is not read", () => {
  test.each<[Given, string]>([
    [
      { file: BACKUP, flags: "--backup-key-file=k" },
      '--backup-key-file would have no effect beside a configuration file: move it into f, as "backup-key-file"',
    ],
    [{ file: BACKUP, env: { KVORUM_BACKUP_KEY_FILE: "k" } }, "KVORUM_BACKUP_KEY_FILE would have"],
    [{ file: "", flags: "--backup-url=s3://b --audit-log=a" }, "; --backup-url would have no"],
    [{ file: "", flags: "--limits-file=l" }, "--limits-file would have no effect"],
    [{ file: "limit-file: l" }, 'write it once, as "limits-file"'],
    [{ env: { KVORUM_LIMIT_FILE: "l" } }, "KVORUM_LIMIT_FILE would have no effect"],
    [{ file: "", flags: "--auth-token-ttl=60" }, "--auth-token-ttl would have no effect"],
    [{ file: "", flags: "--bcrypt-cost=12" }, "--bcrypt-cost would have no effect"],
    [{ file: "", flags: "--data-dir=d" }, "--data-dir would have no effect beside a"],
    [{ file: "data-dir: e", env: { ETCD_DATA_DIR: "d" }, members: ["d"] }, 'as "data-dir"'],
    [{ file: "", flags: "--name=a", members: ["a.etcd"] }, "--name would have no effect"],
    [{ file: "data_dir: d" }, 'write it once, as "data-dir"'],
    [{ env: { KVORUM_DATA_DIR: "d" } }, "set only ETCD_DATA_DIR"],
    [{ env: { ETCD_AUTO_TSL: "true" } }, "set only ETCD_AUTO_TLS"],
    [{ file: "backup: {url: s3://b}" }, 'as "backup-url"'],
    [{ file: `${FILE}require-client-cert: true` }, "correct or remove it"],
    [{ file: "", flags: "--listen-peer-urls=https://10.0.0.1:2" }, "--listen-peer-urls would"],
    [{ file: MUTUAL, flags: "--trusted-ca-file=other" }, 'under "client-transport-security"'],
    [{ file: FILE, env: { ETCD_CLIENT_CERT_AUTH: "yes" } }, "ETCD_CLIENT_CERT_AUTH would have"],
    [{ env: { KVORUM_TRUSTED_CA_FILE: "ca" } }, "set only ETCD_TRUSTED_CA_FILE"],
    [{ env: { etcd_peer_ca_file: "ca" } }, "set only ETCD_PEER_TRUSTED_CA_FILE"],
    [{ env: { ETCD_CLIENT_CRET_AUTH: "true" } }, "set only ETCD_CLIENT_CERT_AUTH"],
    [
      { flags: "--backup-url=s3://b", env: { KVORUM_BACKUP_KEY: "k" } },
      "set only KVORUM_BACKUP_KEY_FILE",
    ],
    [{ env: { ETCD_CLIENT_CERT_ALLOWED_CN: "n" } }, "only a configuration file can set it"],
    [{ env: { KVORUM_BACKUP_URL: "s3://a", ETCD_BACKUP_URL: "s3://b" } }, "ETCD_BACKUP_URL would"],
    [
      { file: `${FILE}trusted-ca-file: ca` },
      'the key "trusted-ca-file" in f would have no effect, since it is unknown there: write it once, as "trusted-ca-file" under "client-transport-security"',
    ],
    [{ file: `${MUTUAL}  client-crl-file: r` }, '"crl-file" under "client-transport-security"'],
    [{ file: "peer-transport-security: {client-crl-file: r}" }, '"crl-file" under "peer-'],
    [{ file: `${FILE}client-transport-security.trusted-ca-file: ca` }, "is unknown there"],
    [{ file: "client-transport-securty: {cert-file: c}" }, "is unknown there"],
    [{ file: `${BACKUP}backup: {encryption: {secret: k}}` }, "correct or remove it"],
    [{ file: "bakup-url: s3://b" }, 'as "backup-url"'],
    [{ file: `${MUTUAL}${FILE}` }, "is written twice"],
    [{ file: `${FILE}Client-Transport-Security: {trusted-ca-file: ca}` }, "is written twice"],
    [{ file: `${BACKUP}---\nbackup-key-file: k` }, 'stands behind "---"'],
    [
      { file: `${FILE}  client-cert-auth: true` },
      "client-transport-security.client-cert-auth needs client-transport-security.trusted-ca-file",
    ],
  ])("%j is refused", (given, reason) => {
    expect(outcomeOf(given)).toContain(reason);
  });

  test("is refused without its value, which may be a secret", () => {
    const file = "password: made-up\ndiscovery-config: {client: {endpoints: [d]}}";
    const given = { file, env: { ETCD_DISCOVERY_PASSWORD: "made-up" } };
    expect(outcomeOf(given)).toMatch(/ETCD_DISCOVERY_PASSWORD.*"password"/);
    expect(JSON.stringify(parse(given))).not.toContain("made-up");
  });

  test.each<Given>([
    { file: MUTUAL, flags: "--client-cert-auth --trusted-ca-file=ca --name=other" },
    { file: MUTUAL, env: { ETCD_CERT_FILE: "c", ETCD_AUTO_TLS: "false", ETCD_KEY_FILE: "" } },
    { file: `${MUTUAL}  ca-file: ca\nclient-cert-auth: true` },
    { file: `${FILE}${MUTUAL}` },
    { file: "client-transport-security: {ca-file: , cert: '', old-auth: false}\nloop: &a {b: *a}" },
    { file: `x-tls: &tls {cert-file: other, key-file: k}\n${FILE}  <<: *tls` },
    { env: { ETCD_BACKUP_PORT: "tcp://10.0.0.1:80", ETCD_ROOT_PASSWORD: "p", ETCD_CERT: "c" } },
    { flags: `${DISCOVERY}=d:1`, env: { ETCD_DISCOVERY_PORT: "tcp://10.0.0.1:2379" } },
    { file: "", env: { ETCD_AUTH_TOKEN: "jwt,priv-key=k,ttl=10m", ETCD_BACKUP_RETENTION: "7" } },
    { file: "", flags: "--auth-token-ttl=600 --bcrypt-cost=4 --tls-max-version=TLS1.2" },
    { file: `${FILE}  trusted-ca-file: ca\nclient-cert-auth: true` },
    { file: "author: a\nbackup-dir: /b\ncert-renewal-days: 30\nbackup: {schedule: daily}" },
    { file: "data-dir: ./d/", flags: "--data-dir=d", members: ["d"] },
    { file: "data-dir: e", env: { ETCD_DATA_DIR: "d" } },
    { file: "", flags: "--data-dir=d", members: ["default.etcd"] },
  ])("%j loses nothing, and starts", (given) => {
    expect(outcomeOf(given)).toBe("starts");
  });

  test("a file can name revocation lists", () => {
    expect(parse({ file: `${MUTUAL}  crl-file: r` })).toMatchObject({
      config: { clientTls: { crlFile: "r" } },
    });
  });
});

describe("a key that has lost its indentation", () => {
  const nested = flags.filter(({ yaml }) => yaml?.includes("."));
  /** These protect nothing, or are implied by a CA file. */
  const HARMLESS = /skip-|^socket-|cert-auth$|^discovery-(token|endpoints|.*time(out)?)$/;
  const sampleOf = ({ type, default: usual }: Flag) =>
    type === "bool" ? usual !== "true" : type === "duration" ? "9s" : "a:1";
  const cases = nested
    .filter(({ name }) => !HARMLESS.test(name))
    .flatMap((flag) =>
      Array.from({ length: flag.yaml!.split(".").length - 1 }, (_, depth) => {
        return [flag.yaml!, depth, flag] as const;
      }),
    );

  // All other keys are in place, so the other section has the same key with the same value.
  test.each(cases)("%s at depth %d is refused", (path, depth, flag) => {
    const file = new Document({});
    for (const other of nested) {
      if (other !== flag) file.setIn(other.yaml!.split("."), sampleOf(other));
    }
    const keys = path.split(".");
    file.setIn([...keys.slice(0, depth), keys.at(-1)], sampleOf(flag));
    const place = keys.toReversed().join('" under "');
    expect(outcomeOf({ file: String(file) })).toMatch(new RegExp(`unknown there: .*"${place}"`));
  });

  test("is refused if it was the only key of its section", () => {
    expect(outcomeOf({ file: "peer-transport-security:\nallowed-cn: [a]" })).toContain(
      '"allowed-cn" under "peer-transport-security"',
    );
  });
});

describe("real set-ups start", () => {
  const mutual = { clientCertAuth: true, trustedCaFile: expect.stringContaining("ca.crt") };
  const started = { kind: "run", config: { clientTls: mutual, peerTls: mutual } };

  test("the flags that kubeadm 1.34 writes", () => {
    const pki = "/etc/kubernetes/pki/etcd";
    const flags = `--advertise-client-urls=https://192.0.2.10:2379 --cert-file=${pki}/server.crt
      --client-cert-auth=true --data-dir=/var/lib/etcd --feature-gates=InitialCorruptCheck=true
      --initial-advertise-peer-urls=https://192.0.2.10:2380
      --initial-cluster=node1=https://192.0.2.10:2380 --key-file=${pki}/server.key
      --listen-client-urls=https://127.0.0.1:2379,https://192.0.2.10:2379
      --listen-metrics-urls=http://127.0.0.1:2381 --listen-peer-urls=https://192.0.2.10:2380
      --name=node1 --peer-cert-file=${pki}/peer.crt --peer-client-cert-auth=true
      --peer-key-file=${pki}/peer.key --peer-trusted-ca-file=${pki}/ca.crt --snapshot-count=10000
      --trusted-ca-file=${pki}/ca.crt --watch-progress-notify-interval=5s`;
    expect(parse({ flags })).toMatchObject(started);
  });

  const K3S = `data-dir: /var/lib/rancher/k3s/server/db/etcd
election-timeout: 5000
experimental-initial-corrupt-check: true
experimental-watch-progress-notify-interval: 5000000000
heartbeat-interval: 500
log-outputs:
- stderr
logger: zap
name: node1-5f3c1a2b
snapshot-count: 10000
`;

  test("the file that k3s writes, with --etcd-expose-metrics", () => {
    const tls = "/var/lib/rancher/k3s/server/tls/etcd";
    const file = `${K3S}advertise-client-urls: https://192.0.2.10:2379
client-transport-security:
  cert-file: ${tls}/server-client.crt
  client-cert-auth: true
  key-file: ${tls}/server-client.key
  trusted-ca-file: ${tls}/server-ca.crt
initial-advertise-peer-urls: https://192.0.2.10:2380
initial-cluster: node1-5f3c1a2b=https://192.0.2.10:2380
initial-cluster-state: new
listen-client-http-urls: https://127.0.0.1:2382
listen-client-urls: https://127.0.0.1:2379,https://192.0.2.10:2379
listen-metrics-urls: http://127.0.0.1:2381,http://192.0.2.10:2381
listen-peer-urls: https://127.0.0.1:2380,https://192.0.2.10:2380
peer-transport-security:
  cert-file: ${tls}/peer-server-client.crt
  client-cert-auth: true
  key-file: ${tls}/peer-server-client.key
  trusted-ca-file: ${tls}/peer-ca.crt
`;
    expect(parse({ file })).toMatchObject(started);
  });

  test("the file of k3s' temporary member, which has no TLS", () => {
    const none = '{cert-file: "", client-cert-auth: false, key-file: "", trusted-ca-file: ""}';
    const file = `${K3S}advertise-client-urls: http://127.0.0.1:2399
client-transport-security: ${none}
force-new-cluster: true
initial-advertise-peer-urls: http://127.0.0.1:2400
listen-client-http-urls: http://127.0.0.1:2402
listen-client-urls: http://127.0.0.1:2399
listen-peer-urls: http://127.0.0.1:2400
max-snapshots: 0
max-wals: 0
peer-transport-security: ${none}
`;
    expect(outcomeOf({ file })).toBe("starts");
  });
});
