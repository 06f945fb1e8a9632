import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { ClientOptions, TlsOptions } from "@kvorum/client";
import type { ClusterAccess } from "../../api/ui/cluster-access.ts";
import type { MemberConnections } from "../../api/ui/member-connections.ts";
import type { UiHost } from "../../api/ui/ui-host.ts";
import type { Config, TlsConfig } from "../../shared/config/config.ts";
import { hrefsOf } from "../../shared/config/listen-url.ts";
import type { HttpHandler } from "../../shared/http/handler.ts";
import { respondError } from "../../shared/http/respond.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { readPemFile, WatchedFiles } from "../../shared/tls/watched-files.ts";
import type { Member } from "../member/member.ts";

export interface UiOfMemberOptions {
  readonly member: Member;
  readonly config: Config;
  readonly metricsText: () => Promise<string>;
  readonly logger: Logger;
}

/** What a member serves under /ui/. */
export interface MemberUi {
  readonly handler: HttpHandler;
  stop(): void;
}

/**
 * The console on this member. Its code is loaded with the first request: most members never see
 * one.
 */
export function uiOfMember(options: UiOfMemberOptions): MemberUi {
  let opened: Promise<UiHost> | undefined;
  let isStopped = false;
  return {
    handler: (request, response) => {
      opened ??= openHost(options);
      opened.then(
        (host) => {
          if (isStopped) response.destroy();
          else host.handler(request, response);
        },
        (error: unknown) => {
          opened = undefined;
          options.logger.error("failed to load the page", { error });
          respondError(response, 500, "The web console can't be loaded; the server log says why.");
        },
      );
    },
    stop() {
      isStopped = true;
      opened?.then(
        (host) => host.stop(),
        () => {},
      );
    },
  };
}

async function openHost(options: UiOfMemberOptions): Promise<UiHost> {
  const { UiHost, ConsoleFiles, MemberConnections } = await import("../../api/ui/index.ts");
  const { member, config, metricsText, logger } = options;
  const files = new WatchedFiles(Object.values(filesOf(config.clientTls)), config.clientTls);
  let others: MemberConnections | undefined;
  /** Opened anew when the certificates were replaced. */
  const connections = () => {
    const isNew = files.haveChanged();
    if (others !== undefined && !isNew) return others;
    others?.close();
    const client = clientOptions(config.clientTls, logger);
    others = new MemberConnections({ client, isGateway: true, clock: nodeClock });
    return others;
  };
  const own = {
    ask: member.local.ask.bind(member.local),
    gateway: member.gateway.handler,
    metrics: metricsText,
  };
  const cluster: ClusterAccess = {
    ...own,
    about: {
      kind: "member",
      endpoints: hrefsOf(config.clustering.advertiseClientUrls),
      memberId: String(member.id),
      user: null,
    },
    member: async (one, asker) => (one.ID === member.id ? own : connections().to(one, asker)),
    publishedMetrics: async (one) => connections().publishedMetrics(one),
    close: () => others?.close(),
  };
  return new UiHost({
    cluster,
    files: new ConsoleFiles(nodeFileSystem),
    clock: nodeClock,
    onError: (error) => logger.error("failed to serve the page", { error }),
  });
}

/** Calls to other members' client ports use this one's certificates, as etcd's gateway does. */
function filesOf(config: TlsConfig) {
  return {
    ca: config.trustedCaFile,
    cert: config.clientCertFile ?? config.certFile,
    key: config.clientKeyFile ?? config.keyFile,
  };
}

/** @throws Error that names a file and the remedy */
function clientOptions(config: TlsConfig, logger: Logger): ClientOptions {
  const { ca, cert, key } = filesOf(config);
  const tls: TlsOptions = {
    ...(ca === undefined ? {} : { ca: readPemFile(ca, "certificate") }),
    ...(cert === undefined ? {} : { cert: readPemFile(cert, "certificate") }),
    ...(key === undefined ? {} : { key: readPemFile(key, "private key") }),
  };
  const onWarning = (error: string) =>
    logger.warn("problem with a connection to another member", { error });
  // A first --trusted-ca-file would also make this member demand certificates of its clients.
  const caAdvice =
    ca === undefined
      ? "add its CA to the system's trust store or NODE_EXTRA_CA_CERTS, and restart the console's member"
      : "add its CA to --trusted-ca-file of the console's member";
  return { endpoints: [], tls, onWarning, caAdvice };
}
