import { decodePem } from "@kvorum/base";
import { BenchError } from "../../bench-error.ts";
import { type Endpoint, findEndpoint } from "../../compare/servers/endpoint.ts";
import type { User } from "../../load/load-options.ts";
import type { TlsOptions } from "../../wire/transport.ts";
import { numbered, readFileOf } from "../command-line/flag-values.ts";
import type { Flags } from "../command-line/flags.ts";

const ADDRESS = /^(?:(https?):\/\/)?((?:\[[\da-f:.]+\]|[\w.-]+):(\d+))\/?$/i;

/** The clusters that `--endpoint` names, the reference first. @throws BenchError */
export function endpointsOf(flags: Flags): Promise<Endpoint[]> {
  const clusters = flags.endpoint!.map(parseCluster);
  const schemes = clusters.flatMap((cluster) => cluster.schemes);
  const tls = tlsOptions(schemes.includes("https") ? { ...flags, tls: true } : flags);
  if (tls !== undefined && schemes.includes("http")) {
    const fault = "an http:// URL can't be combined with https:// or the flags of TLS";
    throw new BenchError("USAGE", `--endpoint: ${fault}`);
  }
  const user = userOf(flags);
  return Promise.all(
    numbered(clusters).map(({ name, addresses }, i) =>
      findEndpoint({ addresses, tls, user }, { name, isReference: i === 0 }),
    ),
  );
}

function parseCluster(text: string) {
  if (text.includes("@")) {
    throw new BenchError("USAGE", "--endpoint takes no user or password: give them with --user");
  }
  const [, name, list = text] = /^([^=]+)=(.*)$/.exec(text) ?? [];
  const members = list.split(",").map((member) => {
    const [, scheme, address, port] = ADDRESS.exec(member.trim()) ?? [];
    if (address !== undefined && Number(port) < 2 ** 16) return { scheme, address };
    const forms = "HOST:PORT, http://HOST:PORT or https://HOST:PORT";
    throw new BenchError("USAGE", `--endpoint ${JSON.stringify(member)}: must be ${forms}`);
  });
  const addresses = members.map(({ address }) => address);
  const schemes = members.map(({ scheme }) => scheme?.toLowerCase());
  return { name: name ?? addresses.join(), addresses, schemes };
}

function userOf({ user }: Flags): User | undefined {
  if (user === undefined) return undefined;
  const [, name = user, password = process.env.ETCDCTL_PASSWORD] = /^(.*?):(.*)$/s.exec(user) ?? [];
  if (password !== undefined) return { name, password };
  const remedy = "give NAME:PASSWORD, or set ETCDCTL_PASSWORD";
  throw new BenchError("USAGE", `--user ${name} has no password: ${remedy}`);
}

/** Undefined unless a flag asks for TLS. */
export function tlsOptions(flags: Flags): TlsOptions | undefined {
  const { cacert, cert, key } = flags;
  const skipVerify = flags["insecure-skip-tls-verify"] ?? false;
  if (!flags.tls && !skipVerify && cacert === undefined && cert === undefined) return undefined;
  return {
    ca: readPem("cacert", cacert),
    cert: readPem("cert", cert),
    key: readPem("key", key),
    skipVerify,
  };
}

/** The file as OpenSSL reads it, see `decodePem`. @throws BenchError "USAGE" */
function readPem(name: "cacert" | "cert" | "key", path: string | undefined): Buffer | undefined {
  if (path === undefined) return undefined;
  const bytes = readFileOf(name, path);
  const decoded = decodePem(bytes, name === "key" ? "private key" : "certificate");
  if (decoded.kind === "pem") return decoded.bytes;
  throw new BenchError("USAGE", `--${name} ${path} ${decoded.message}`);
}
