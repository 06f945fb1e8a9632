import type { ChildProcess } from "node:child_process";
import { statSync } from "node:fs";
import { basename, resolve } from "node:path";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import { ClientConnection } from "../../wire/connection.ts";
import { RpcClient } from "../../workloads/rpc-client.ts";
import type { MemoryWatch } from "../usage/memory-watch.ts";
import { freeAddresses, type Sockets } from "./addresses.ts";
import type { Identity } from "./identity.ts";
import { signalGroup, spawnGroup, suspendGroup } from "./process-group.ts";
import { withoutPlaces } from "./server-settings.ts";
import type { Target } from "./target.ts";

/** Milliseconds until a started server must have responded; a store of 20 GB takes its time. */
const READY_WITHIN_MS = 600_000;
/** Milliseconds that a server may take to end after SIGTERM, for the same reason. */
const STOP_WITHIN_MS = 120_000;
/** A restore gets `READY_WITHIN_MS`, and the time for its file at this rate. */
const RESTORED_BYTES_PER_SECOND_MIN = 5e6;
const LOG_CHARS_KEPT = 20_000;

/** A server as a process of its own, on one data directory. */
export interface ServerProcess {
  /** "127.0.0.1:port", or the path of a Unix socket. */
  readonly endpoint: string;
  readonly dataDir: string;
  readonly pid: number;
  readonly place: Place;
  /** From the start of the process to its first response to a linearizable read. */
  readonly readyMs: number;
  /** What restoring its snapshot took before that; 0 without one. */
  readonly restoreMs: number;
  /** How it was started, as one line. */
  readonly commandLine: string;
  /** @throws BenchError "SERVER" when it had ended by itself */
  stop(): Promise<void>;
  kill(): Promise<void>;
  /** SIGSTOP; resolves once it does no more work. */
  suspend(): Promise<void>;
  resume(): void;
}

export interface StartOptions {
  readonly dataDir: string;
  /** For clients; a free one unless given. */
  readonly endpoint?: string;
  /** It listens on these instead of loopback. Only for plain text. */
  readonly sockets?: Sockets | undefined;
  /** What the server shows to its clients and peers; undefined is plain text. */
  readonly identity?: Identity | undefined;
  /** Behind the arguments that every server gets. */
  readonly moreArgs?: readonly string[];
  /** Its place among several members; a cluster of its own unless given. */
  readonly place?: Place;
  /** Sees how much memory it takes, its start included. */
  readonly memory?: MemoryWatch | undefined;
  /** Restored into `dataDir` first. */
  readonly snapshot?: Snapshot | undefined;
  /** Kills the server, whether it serves already or not. */
  readonly signal?: AbortSignal;
}

export interface Snapshot {
  readonly file: string;
  /** True for a bare database file, which ends without a snapshot's hash. */
  readonly isBare?: boolean;
}

interface Peer {
  readonly name: string;
  readonly peerAddress: string;
  /** What the others dial, if not `peerAddress`. */
  readonly proxyAddress?: string;
}

export interface Place extends Peer {
  readonly members: readonly Peer[];
}

/**
 * Resolves once it responds, which a member of several does when a leader was elected.
 * @throws BenchError "SERVER" when it doesn't serve in time
 */
export async function startServer(target: Target, options: StartOptions): Promise<ServerProcess> {
  const { sockets } = options;
  const endpoint = options.endpoint ?? (await freeAddresses(1, sockets))[0]!;
  const place = options.place ?? (await placeAlone(sockets));
  const urlOf = urlsFor(target, options);
  const { snapshot } = options;
  const ownArgs = memberArgs(place, options.dataDir, urlOf);
  const restoreMs = snapshot === undefined ? 0 : await restore(target, snapshot, ownArgs);
  const listening = listenArgs({ endpoint, place, identity: options.identity }, urlOf);
  const args = [...target.args, ...ownArgs, ...listening, ...(options.moreArgs ?? [])];
  const startMs = nodeClock.nowMs();
  const env = withoutPlaces(target.env ?? process.env);
  const cwd = target.backend === undefined ? sockets?.path : undefined;
  const child = spawnGroup(target.command, args, { env, cwd });
  if (child.pid !== undefined) options.memory?.add(child.pid);
  const log = keepLog(child);
  const exited = new Promise<void>((resolve) => child.once("close", () => resolve()));
  let hasEnded = false;
  void exited.then(() => {
    hasEnded = true;
  });
  const failure = (what: string): BenchError =>
    new BenchError("SERVER", `${target.name} ${what}\n${log()}`.trimEnd());
  // The kill also ends a connection that the kernel has accepted but the server never serves.
  const late = nodeClock.after(READY_WITHIN_MS, () => signalGroup(child, "SIGKILL"));
  // A member without a quorum does not respond at all, so this can't wait for the next poll.
  options.signal?.addEventListener("abort", () => signalGroup(child, "SIGKILL"));
  if (options.signal?.aborted) signalGroup(child, "SIGKILL");
  // Another program may have taken the port, and may never respond.
  const ended = exited.then(() => false);
  const own = { endpoint, peerUrl: urlOf(place.proxyAddress ?? place.peerAddress) };
  while (!(await Promise.race([responds(own, options.identity), ended]))) {
    if (hasEnded) {
      const isLate = nodeClock.nowMs() - startMs > READY_WITHIN_MS;
      late.clear();
      throw failure(
        isLate ? `does not serve within ${READY_WITHIN_MS / 1000} s` : "ended before it served",
      );
    }
    await new Promise<void>((resolve) => nodeClock.after(POLL_MS, resolve));
  }
  late.clear();
  const end = async (signal: NodeJS.Signals): Promise<void> => {
    if (hasEnded) throw failure("ended by itself");
    child.kill(signal);
    signalGroup(child, "SIGCONT");
    const timer = nodeClock.after(STOP_WITHIN_MS, () => signalGroup(child, "SIGKILL"));
    await exited;
    timer.clear();
  };
  const readyMs = nodeClock.nowMs() - startMs;
  const commandLine = [target.command, ...args].join(" ");
  return {
    endpoint,
    dataDir: options.dataDir,
    place,
    readyMs,
    restoreMs,
    pid: child.pid ?? 0,
    commandLine,
    suspend: () => suspendGroup(child),
    resume: () => signalGroup(child, "SIGCONT"),
    stop: () => end("SIGTERM"),
    kill: () => end("SIGKILL"),
  };
}

const POLL_MS = 5;

/** Makes the data directory of a member; returns the milliseconds that it took. */
async function restore(
  { name, utility, restoreArgs }: Target,
  { file, isBare }: Snapshot,
  ownArgs: readonly string[],
): Promise<number> {
  const startMs = nodeClock.nowMs();
  const args = [
    ...utility.args,
    "snapshot",
    "restore",
    file,
    ...restoreArgs,
    ...(isBare ? ["--skip-hash-check"] : []),
    ...ownArgs,
  ];
  const child = spawnGroup(utility.command, args);
  const log = keepLog(child);
  const limitMs = READY_WITHIN_MS + (1000 * statSync(file).size) / RESTORED_BYTES_PER_SECOND_MIN;
  const late = nodeClock.after(limitMs, () => signalGroup(child, "SIGKILL"));
  const code = await new Promise((resolve) => child.once("close", resolve));
  late.clear();
  if (nodeClock.nowMs() - startMs > limitMs) {
    throw new BenchError("SERVER", `${name} was not restored in ${Math.round(limitMs / 1000)} s`);
  }
  if (code !== 0) throw new BenchError("SERVER", `${name} was not restored\n${log()}`.trimEnd());
  return nodeClock.nowMs() - startMs;
}

type UrlOf = (address: string) => string;

/** etcd dials a peer's socket only by a name in its working directory, where it is then started. */
function urlsFor({ backend }: Target, { sockets, identity }: StartOptions): UrlOf {
  if (sockets === undefined) return (address) => `${identity ? "https" : "http"}://${address}`;
  return (path) => `unix://${backend === undefined ? basename(path) : path}`;
}

async function placeAlone(sockets: Sockets | undefined): Promise<Place> {
  const [peerAddress] = await freeAddresses(1, sockets);
  const self = { name: "default", peerAddress: peerAddress! };
  return { ...self, members: [self] };
}

function listenArgs(
  { endpoint, place, identity }: { endpoint: string; place: Place; identity: Identity | undefined },
  urlOf: UrlOf,
): string[] {
  return [
    ...["--listen-client-urls", urlOf(endpoint), "--advertise-client-urls", urlOf(endpoint)],
    ...["--listen-peer-urls", urlOf(place.peerAddress), "--log-level", "error"],
    ...(identity?.serverArgs ?? []),
  ];
}

/** Who a member is; a restore takes the same flags as a server. */
function memberArgs(place: Place, dataDir: string, urlOf: UrlOf): string[] {
  const peerUrlOf = (peer: Peer): string => urlOf(peer.proxyAddress ?? peer.peerAddress);
  const cluster = place.members.map((member) => `${member.name}=${peerUrlOf(member)}`);
  return [
    ...["--name", place.name, "--data-dir", resolve(dataDir)],
    ...["--initial-cluster", cluster.join(","), "--initial-advertise-peer-urls", peerUrlOf(place)],
  ];
}

/** Whether a read is served, and by this server rather than by one that has taken its port. */
async function responds(
  { endpoint, peerUrl }: { readonly endpoint: string; readonly peerUrl: string },
  identity: Identity | undefined,
): Promise<boolean> {
  const tls = identity?.client;
  let connection: ClientConnection | undefined;
  try {
    connection = await ClientConnection.connect({ endpoint, tls, nowMs: nodeClock.nowMs });
    const client = new RpcClient(connection);
    await client.range({ key: Buffer.from("k") });
    return (await client.peerUrls()).includes(peerUrl);
  } catch (error) {
    if (error instanceof BenchError) return false;
    throw error;
  } finally {
    connection?.close();
  }
}

/** The last of what a process wrote to stderr. */
function keepLog(child: ChildProcess): () => string {
  let log = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    log = (log + text).slice(-LOG_CHARS_KEPT);
  });
  child.once("error", (error) => {
    log += error.message;
  });
  return () => log;
}
