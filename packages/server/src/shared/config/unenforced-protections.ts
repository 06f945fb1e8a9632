// Settings of encryption and authentication that are read, but that others put out of force.
import { isLoopbackHost } from "@kvorum/base";
import type { FlagValues } from "./flag-value.ts";
import { type FlagName, flagNamed } from "./flags.ts";
import { configLimits } from "./limits.ts";
import { type ListenUrl, usesTls } from "./listen-url.ts";

/** The flags of the client ports, or of the peer ports. */
interface Side {
  readonly prefix: "" | "peer-";
  readonly listeners: readonly [FlagName, ...FlagName[]];
  /** They turn away some of the callers who show a certificate. */
  readonly filters: readonly FlagName[];
}

const CLIENTS: Side = {
  prefix: "",
  listeners: ["listen-client-urls", "listen-client-http-urls"],
  filters: ["client-cert-allowed-cn", "client-cert-allowed-hostname", "client-crl-file"],
};
const PEERS: Side = {
  prefix: "peer-",
  listeners: ["listen-peer-urls"],
  filters: ["peer-cert-allowed-cn", "peer-cert-allowed-hostname", "peer-crl-file"],
};

/** The first protection that would not be enforced, with its remedy. */
export function findUnenforced(values: FlagValues): string | undefined {
  return (
    checkListeners(values, CLIENTS) ??
    checkListeners(values, PEERS) ??
    checkDiscovery(values) ??
    checkAuth(values)
  );
}

function checkListeners(values: FlagValues, side: Side): string | undefined {
  const { prefix, listeners, filters } = side;
  const isSet = (name: FlagName) => values.differs(name);
  const caFile = `${prefix}trusted-ca-file` as const;
  const autoTls = `${prefix}auto-tls` as const;
  const ownFiles = [`${prefix}cert-file`, `${prefix}key-file`] as const;
  const dialFiles = [`${prefix}client-cert-file`, `${prefix}client-key-file`] as const;
  const restrictions = [`${prefix}client-cert-auth`, ...filters] as const;
  const demand = [...restrictions, caFile].find(isSet);
  const urls = listeners.flatMap((name) => values.urls(name));
  // Metrics use the clients' certificates, but hold no data: they may be plain on any address.
  const metricsUrls = side === CLIENTS ? values.urls("listen-metrics-urls") : [];

  if (![...urls, ...metricsUrls].some(usesTls)) {
    const isForDialing = side === PEERS && onlyOthersUseTls(values);
    // What stays on the machine needs no encryption, but its callers were still to be checked.
    const encrypting = urls.every(isLocal) ? [] : [...ownFiles, autoTls, ...dialFiles];
    const files = isForDialing ? [] : [...encrypting, caFile];
    const idle = [...restrictions, ...files].find(isSet);
    if (idle !== undefined) {
      const remedy = "write https:// there, or remove the TLS settings";
      return `--${idle} would have no effect, since no URL in --${listeners[0]} uses TLS: ${remedy}`;
    }
  } else if (demand !== undefined) {
    const open = urls.find((url) => !usesTls(url) && !isLocal(url));
    if (open !== undefined) {
      const remedy = "write https://, or listen there on a loopback address or a Unix socket";
      return `--${demand} would not keep anyone out of ${open.href}, which has no TLS: ${remedy}`;
    }
  }
  if (isSet(autoTls) && !ownFiles.some(isSet)) {
    const dropped = demand ?? dialFiles.find(isSet);
    const remedy = `give --${ownFiles[0]} and --${ownFiles[1]} in its place`;
    return dropped && `--${dropped} would have no effect with --${autoTls}: ${remedy}`;
  }
  if (demand === undefined || isSet(caFile)) return undefined;
  return `--${demand} needs --${caFile}: name the CA that signs the callers' certificates`;
}

/** A plain member of a mixed cluster needs certificates to call the others. */
function onlyOthersUseTls(values: FlagValues): boolean {
  const isOwnSecure = values.urls("initial-advertise-peer-urls").some(usesTls);
  return !isOwnSecure && /=\s*(https|unixs):/i.test(values.text("initial-cluster"));
}

/** Whether only this machine can connect. A listener's host is an IP address or "localhost". */
function isLocal({ scheme, host }: ListenUrl): boolean {
  return scheme === "unix" || isLoopbackHost(host);
}

function checkDiscovery(values: FlagValues): string | undefined {
  const endpoints = values.list("discovery-endpoints");
  if (endpoints.length === 0) return undefined;
  const isSet = (name: FlagName) => values.differs(name);
  const plain = endpoints.find((endpoint) => /^http:/i.test(endpoint));
  const idle = (["cacert", "cert", "key", "insecure-transport"] as const)
    .map((name) => `discovery-${name}` as const)
    .find(isSet);
  if (plain !== undefined && idle !== undefined) {
    const remedy = "write https:// in --discovery-endpoints, or remove the TLS settings";
    return `--${idle} would have no effect on an http:// endpoint: ${remedy}`;
  }
  if (isSet("discovery-cacert") && isSet("discovery-insecure-skip-tls-verify")) {
    const cause = "--discovery-insecure-skip-tls-verify";
    return `--discovery-cacert would have no effect with ${cause}: remove one of them`;
  }
  if (!isSet("discovery-password") || isSet("discovery-user")) return undefined;
  return "--discovery-password needs --discovery-user: add that, or remove it";
}

function checkAuth(values: FlagValues): string | undefined {
  const { bcryptCostMin: min, bcryptCostMax: max } = configLimits;
  const cost = values.number("bcrypt-cost");
  if (cost !== 0 && (cost < min || cost > max)) {
    return `--bcrypt-cost must be from ${min} to ${max} (set to ${cost})`;
  }
  // A JWT without a lifetime of its own lasts as long as the flag's default.
  const ttlSeconds = values.number("auth-token-ttl");
  const isShorter = ttlSeconds < Number(flagNamed("auth-token-ttl").default);
  if (!isShorter || !/^jwt(?!.*,ttl=)/.test(values.text("auth-token"))) return undefined;
  const option = `,ttl=${ttlSeconds}s`;
  const remedy = `remove it, and give --auth-token an option such as "${option}"`;
  return `--auth-token-ttl would have no effect on JWT tokens: ${remedy}`;
}
