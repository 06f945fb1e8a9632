import { rmSync } from "node:fs";
import { join } from "node:path";
import type { etcdserverpb } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import { type Proxies, startProxies } from "../../distance/start-proxies.ts";
import { ClientConnection } from "../../wire/connection.ts";
import { RpcClient } from "../../workloads/rpc-client.ts";
import type { MemoryWatch } from "../usage/memory-watch.ts";
import { freeAddresses, type Sockets, whilePortsAreTaken } from "./addresses.ts";
import type { Identity } from "./identity.ts";
import {
  type ServerProcess,
  type Snapshot,
  type StartOptions,
  startServer,
} from "./server-process.ts";
import { type Target, uncachedArgs } from "./target.ts";

/** How every server of a comparison is started. */
export interface HostOptions {
  /** Its own: its members' data directories are made in it. */
  readonly directory: string;
  readonly members: number;
  /** Added between the members. Default: none. */
  readonly roundTripMs?: number | undefined;
  readonly identity: Identity | undefined;
  /** Its members and proxies listen on these instead of loopback. */
  readonly sockets?: Sockets | undefined;
  readonly moreArgs?: readonly string[];
  /** Its members have no cache of records until they are restarted. */
  readonly isUncached?: boolean | undefined;
  /** What its members are restored from. Default: they start empty. */
  readonly snapshot?: Snapshot | undefined;
  /** Sees how much memory its processes take. */
  readonly memory?: MemoryWatch | undefined;
}

/** What a load goes to: one process of a target, or the members of a cluster of it. */
export interface Host {
  readonly target: Target;
  /** A restart puts another process in a place. */
  readonly members: ServerProcess[];
  readonly options: HostOptions;
  readonly proxies?: Proxies | undefined;
}

/** Who leads, as that member says itself. */
export interface Leadership {
  readonly leader: ServerProcess;
  /** Empty for a host of one process. */
  readonly followers: readonly ServerProcess[];
  /** Grows with every election. */
  readonly term: number;
}

/** Starts a target on fresh data directories. @throws BenchError "SERVER" */
export function startHost(target: Target, options: HostOptions): Promise<Host> {
  const dataDir = join(options.directory, "data");
  return whilePortsAreTaken(async () => {
    if (options.members > 1) return startCluster(target, options, dataDir);
    rmSync(dataDir, { recursive: true, force: true });
    const only = await startServer(target, { ...firstStart(target, options), dataDir });
    return { target, options, members: [only] };
  });
}

function firstStart(target: Target, options: HostOptions): Omit<StartOptions, "dataDir"> {
  const { identity, sockets, memory, snapshot, moreArgs = [], isUncached } = options;
  const cacheArgs = isUncached ? uncachedArgs(target) : [];
  return { identity, sockets, memory, snapshot, moreArgs: [...moreArgs, ...cacheArgs] };
}

async function startCluster(target: Target, options: HostOptions, dataDir: string): Promise<Host> {
  const { roundTripMs = 0 } = options;
  const addresses = await freeAddresses(3 * options.members, options.sockets);
  const members = Array.from({ length: options.members }, (_, i) => ({
    name: `m${i}`,
    peerAddress: addresses[3 * i]!,
    endpoint: addresses[3 * i + 1]!,
    proxyAddress: addresses[roundTripMs > 0 ? 3 * i + 2 : 3 * i]!,
  }));
  for (const { name } of members) rmSync(`${dataDir}-${name}`, { recursive: true, force: true });
  const proxies =
    roundTripMs > 0 ? await startProxies({ routes: members, roundTripMs }) : undefined;
  const starts = members.map(({ name, peerAddress, proxyAddress, endpoint }) => ({
    ...firstStart(target, options),
    endpoint,
    dataDir: `${dataDir}-${name}`,
    place: { name, peerAddress, proxyAddress, members },
  }));
  try {
    return { target, options, members: await startMembers(target, starts), proxies };
  } catch (error) {
    await proxies?.stop();
    throw error;
  }
}

/**
 * Starts all members at once, since none serves without a quorum. If one fails, the others are
 * ended rather than left waiting for it.
 * @throws BenchError "SERVER" of the first that failed
 */
export async function startMembers(
  target: Target,
  starts: readonly StartOptions[],
): Promise<ServerProcess[]> {
  const failure = new AbortController();
  const { signal } = failure;
  const started = await Promise.all(
    starts.map((start) =>
      startServer(target, { ...start, signal }).catch((error: unknown) => failure.abort(error)),
    ),
  );
  const running = started.filter((member) => member !== undefined);
  if (!signal.aborted) return running;
  // The signal has killed them: this waits for their end, and fails for those that are gone.
  await Promise.allSettled(running.map((member) => member.kill()));
  throw signal.reason;
}

/** Ends every member. @throws BenchError "SERVER" when one had ended by itself, the last such */
export async function stopHost({ members, proxies }: Host): Promise<void> {
  const ended = await Promise.allSettled(members.map((member) => member.stop()));
  await proxies?.stop();
  const failed = ended.find((one) => one.status === "rejected");
  if (failed !== undefined) throw failed.reason;
}

/** Milliseconds in which a cluster that had lost its leader must have another. */
const LEADER_WITHIN_MS = 15_000;

/** Asks every member by Status, again until one says that it leads. @throws BenchError "SERVER" */
export async function findLeader(host: Host): Promise<Leadership> {
  const startMs = nodeClock.nowMs();
  for (;;) {
    for (const member of host.members) {
      const status = await statusOf(member, host.options.identity);
      if (status === undefined || status.leader === 0n) continue;
      if (status.leader !== status.header?.memberId) continue;
      const followers = host.members.filter((other) => other !== member);
      return { leader: member, followers, term: status.raftTerm };
    }
    if (nodeClock.nowMs() - startMs > LEADER_WITHIN_MS) {
      throw new BenchError("SERVER", `${host.target.name} has no leader`);
    }
    await new Promise<void>((resolve) => nodeClock.after(100, resolve));
  }
}

/** Undefined from a member that doesn't respond. */
export async function statusOf(
  { endpoint }: ServerProcess,
  identity: Identity | undefined,
): Promise<etcdserverpb.StatusResponse | undefined> {
  let connection: ClientConnection | undefined;
  try {
    const options = { endpoint, tls: identity?.client, nowMs: nodeClock.nowMs };
    connection = await ClientConnection.connect(options);
    return await new RpcClient(connection).status();
  } catch (error) {
    if (error instanceof BenchError) return undefined;
    throw error;
  } finally {
    connection?.close();
  }
}
