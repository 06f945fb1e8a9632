import { nodeClock } from "@kvorum/base/node";
import type { TlsOptions } from "@kvorum/client";
import { memberId } from "../cluster/ids.ts";
import type { Config, DiscoveryService } from "../config/config.ts";
import {
  type BootstrapSettings,
  formatInitialCluster,
  type InitialCluster,
  parseInitialCluster,
  verifyBootstrap,
  verifyJoin,
} from "../config/initial-cluster.ts";
import type { Logger } from "../observe/logger.ts";
import { readPemFile } from "../tls/watched-files.ts";
import { openEtcdKv } from "./discovery-kv.ts";
import { type JoinDiscoveryOptions, joinDiscovery } from "./join-discovery.ts";
import { discoveryLimits } from "./limits.ts";
import { nodeDns } from "./node-dns.ts";
import { clusterFromSrv } from "./srv-cluster.ts";
import { findUrlMismatch, type NameLookup } from "./url-mismatch.ts";

/**
 * The first configuration of a cluster, as it was given or as discovery finds it.
 * @throws Error with etcd's message when it is wrong or can't be found
 */
export async function initialClusterOf(
  config: Config,
  logger: Logger,
  signal?: AbortSignal,
): Promise<InitialCluster> {
  const { name } = config.member;
  const { discovery, advertisePeerUrls, initialCluster, initialClusterState } = config.clustering;
  const own = { name, advertisePeerUrls, mismatch: undefined };
  switch (discovery.kind) {
    case "none": {
      if (initialClusterState === "existing") return namedUrls(initialCluster, own, verifyJoin);
      const mismatch = await ownMismatch(initialCluster, own, { ...NAME_LOOKUP, logger });
      return namedUrls(initialCluster, { ...own, mismatch }, verifyBootstrap);
    }
    case "srv": {
      const { domain, serviceName } = discovery;
      const options = { dns: nodeDns, domain, serviceName, name, advertisePeerUrls, logger };
      // Its own record was found by address, so its text need not be that of the advertised URL.
      const found = await clusterFromSrv(options);
      return namedUrls(found, own, verifyJoin);
    }
    case "etcd":
      return joinedCluster(config, discovery, { logger, signal });
  }
}

/** Ids depend on it: with a discovery service its token stands for --initial-cluster-token. */
export function clusterTokenOf({ clustering }: Config): string {
  const { discovery, initialClusterToken } = clustering;
  return discovery.kind === "etcd" ? discovery.token : initialClusterToken;
}

async function joinedCluster(
  { member, clustering }: Config,
  service: DiscoveryService,
  { logger, signal }: Pick<JoinDiscoveryOptions, "logger" | "signal">,
): Promise<InitialCluster> {
  const { name } = member;
  const { advertisePeerUrls } = clustering;
  const { token, endpoints, dialTimeoutMs, requestTimeoutMs, userName, password } = service;
  const urls = advertisePeerUrls.map((url) => url.href);
  const self = formatInitialCluster([{ name, peerUrls: advertisePeerUrls }]);
  const kv = await openEtcdKv({
    endpoints,
    dialTimeoutMs,
    requestTimeoutMs,
    receiveBytesMax: discoveryLimits.responseBytesMax,
    clock: nodeClock,
    ...tlsOf(service),
    caAdvice: "give its CA with --discovery-cacert",
    onWarning: (error) => logger.warn("problem with the discovery service's connection", { error }),
    ...(userName === "" ? {} : { auth: { username: userName, password } }),
  });
  logger.info("Bootstrapping cluster using v3 discovery.");
  try {
    const id = memberId(urls, token);
    const found = await joinDiscovery({ kv, token, id, self, clock: nodeClock, logger, signal });
    const own = { name, advertisePeerUrls, mismatch: undefined };
    return namedUrls(found, own, ({ members }) => {
      const all = members.flatMap((each) => each.peerUrls.map((url) => url.href));
      if (new Set(all).size === all.length) return undefined;
      return `discovery cluster ${formatInitialCluster(members)} has duplicate url`;
    });
  } finally {
    kv.close();
  }
}

const NAME_LOOKUP = { dns: nodeDns, clock: nodeClock };

/** How the own URLs in `text` differ from the advertised ones; names are looked up where they do. */
async function ownMismatch(
  text: string,
  { name, advertisePeerUrls }: Pick<BootstrapSettings, "name" | "advertisePeerUrls">,
  lookup: NameLookup,
): Promise<string | undefined> {
  const parsed = parseInitialCluster(text);
  // What is wrong then is told by the other checks.
  const own = parsed.kind === "ok" && parsed.members.find((member) => member.name === name);
  return own ? await findUrlMismatch(advertisePeerUrls, own.peerUrls, lookup) : undefined;
}

function namedUrls(
  text: string,
  own: Omit<BootstrapSettings, "members">,
  verify: typeof verifyBootstrap,
): InitialCluster {
  const parsed = parseInitialCluster(text);
  if (parsed.kind === "error") throw new Error(parsed.message);
  const problem = verify({ ...own, members: parsed.members });
  if (problem !== undefined) throw new Error(problem);
  return new Map(
    parsed.members.map(({ name, peerUrls }) => [name, peerUrls.map((url) => url.href)]),
  );
}

/** Nothing: plain text, but for endpoints that say https. */
function tlsOf(service: DiscoveryService): { readonly tls?: TlsOptions } {
  const { certFile, keyFile, caFile, insecureTransport, insecureSkipVerify } = service;
  const hasFiles = certFile !== undefined || keyFile !== undefined || caFile !== undefined;
  if (!hasFiles && insecureTransport && !insecureSkipVerify) return {};
  const file = (name: "cert" | "key" | "ca", path: string | undefined) =>
    path === undefined
      ? {}
      : { [name]: readPemFile(path, name === "key" ? "private key" : "certificate") };
  const read = () => ({
    ...file("cert", certFile),
    ...file("key", keyFile),
    ...file("ca", caFile),
  });
  // Waiting for the other members can outlast a certificate.
  return { tls: { insecureSkipVerify, ...read(), reload: read } };
}
