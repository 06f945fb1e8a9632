import { X509Certificate } from "node:crypto";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { ClientOptions } from "@kvorum/client";
import { Relay } from "@kvorum/client/relay";
import {
  type ClusterAccess,
  ConsoleFiles,
  MemberConnections,
  RemoteApi,
  UiHost,
} from "@kvorum/server/ui";
import { failure } from "../cli/ctl-error.ts";
import type { Io } from "../cli/io.ts";
import { logLine } from "../cli/log-line.ts";
import { ConsoleKeys } from "./console-keys.ts";
import { ConsoleServer } from "./console-server.ts";
import { openBrowser } from "./open-browser.ts";

export interface ServeConsoleOptions {
  readonly io: Io;
  /** How the cluster is called. */
  readonly client: ClientOptions;
  /** 0: any that is free. */
  readonly port: number;
  readonly opensBrowser: boolean;
}

/** Serves the web console until the command is interrupted. @throws CtlError */
export async function serveConsole({ io, client, ...options }: ServeConsoleOptions): Promise<void> {
  const { interrupted } = io;
  const cluster = accessTo(client);
  const onError = (error: unknown) =>
    logLine(io, "warn", "failed to serve the page", { error: String(error) });
  const host = new UiHost({
    cluster,
    files: new ConsoleFiles(nodeFileSystem),
    clock: nodeClock,
    onError,
  });
  const keys = new ConsoleKeys();
  let printed = keys.createKey();
  let forgetFile = () => {};
  const show = () => io.stdout.write(`${server.addressWith(printed)}\n`);
  const onEntered = (key: string) => {
    forgetFile();
    if (key !== printed) return;
    printed = keys.createKey();
    show();
  };
  const parts = { keys, port: options.port, gateway: cluster.gateway, ui: host.handler, onEntered };
  const server = await ConsoleServer.open(parts).catch((cause: unknown) => {
    throw failure("badArguments", cause);
  });
  show();
  if (io.stderr.isTerminal)
    io.stderr.write("Each address opens the web console once. Ctrl-C stops it.\n");
  if (options.opensBrowser) {
    forgetFile = openBrowser(server.addressWith(keys.createKey()), io.env);
  }
  await ended(interrupted);
  forgetFile();
  server.close();
  host.stop();
}

function ended(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

/** Accesses the cluster as the user who started the command, unless a request has its own token. */
function accessTo(client: ClientOptions): ClusterAccess {
  const common = { isGateway: false, clock: nodeClock };
  const api = new RemoteApi({ ...common, relay: new Relay(client) });
  const members = new MemberConnections({ ...common, client });
  return {
    ask: api.ask.bind(api),
    gateway: api.gateway,
    about: {
      kind: "kvorumctl",
      endpoints: client.endpoints,
      memberId: null,
      user: userOf(client),
    },
    member: (member, asker) => members.to(member, asker),
    publishedMetrics: (member) => members.publishedMetrics(member),
    close() {
      api.close();
      members.close();
    },
  };
}

/** Who the cluster takes the command for, as far as its flags say it. */
function userOf({ auth, tls }: ClientOptions): string | null {
  if (auth !== undefined && "username" in auth) return auth.username;
  if (auth !== undefined) return "the user of --auth-jwt-token";
  if (tls?.cert === undefined) return null;
  const [, name = null] = /^CN=(.*)$/m.exec(new X509Certificate(tls.cert).subject) ?? [];
  return name;
}
