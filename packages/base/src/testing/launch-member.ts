import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "../message-of.ts";
import { startProcess, type TestProcess } from "./processes.ts";
import { reserveUrl } from "./reserve-port.ts";
import { scratchDirectory } from "./scratch.ts";

/** Generous, since a start that is only starved of CPU must not fail a test. */
export const SERVES_WITHIN_MS = 120_000;

type Identity = Readonly<Record<"name" | "dataDir" | "clientUrl" | "peerUrl", string>>;

export interface MemberLaunch extends Partial<Identity> {
  /** The executable of Kvorum or etcd, with what comes before the flags. */
  readonly command: readonly string[];
  readonly args?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

/** Launches the sole member of a cluster, by default on free ports and in a new directory. */
export async function launchSoleMember(launch: MemberLaunch): Promise<TestProcess & Identity> {
  const identity = {
    name: launch.name ?? "default",
    dataDir: launch.dataDir ?? join(scratchDirectory("node"), "data"),
    clientUrl: launch.clientUrl ?? (await reserveUrl()),
    peerUrl: launch.peerUrl ?? (await reserveUrl()),
  };
  const args = [
    "--initial-cluster",
    `${identity.name}=${identity.peerUrl}`,
    ...(launch.args ?? []),
  ];
  return { ...launchMember({ ...launch, ...identity, args }), ...identity };
}

/** The member may still be starting, or may never serve. */
export function launchMember(
  launch: MemberLaunch & Identity & { readonly advertisedPeerUrl?: string },
): TestProcess {
  const { name, dataDir, clientUrl, peerUrl, advertisedPeerUrl = peerUrl, args = [] } = launch;
  const [program, ...first] = launch.command;
  const flags = [
    ...["--name", name, "--data-dir", dataDir],
    ...["--listen-client-urls", clientUrl, "--advertise-client-urls", clientUrl],
    ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", advertisedPeerUrl],
  ];
  return startProcess(program!, [...first, ...flags, ...args], launch.env);
}

/**
 * Waits for a request that succeeds once the member serves.
 * @throws Error with the member's log, if the request fails or the member ends first
 */
export async function untilServing(
  { exited, log }: Pick<TestProcess, "exited" | "log">,
  request: Promise<unknown>,
  name = "the member",
): Promise<void> {
  const ended = exited.then((code) => {
    throw new Error(`it ended with ${code} before it served`);
  });
  await Promise.race([request, ended]).catch((cause: unknown) => {
    const what = `${name} does not serve: ${messageOf(cause)}`;
    throw new Error(`${what}; its log ends with\n${log().slice(-6_000)}`, { cause });
  });
}

/** Launches a sole member, and waits until its `/health` passes. */
export async function startSoleMember(launch: MemberLaunch): Promise<TestProcess & Identity> {
  const member = await launchSoleMember(launch);
  const { child, clientUrl } = member;
  const healthy = async () => {
    const signal = AbortSignal.timeout(SERVES_WITHIN_MS);
    const isHealthy = () =>
      fetch(`${clientUrl}/health`, { signal }).then(
        ({ ok }) => ok,
        () => false,
      );
    while (!(await isHealthy())) {
      if (child.exitCode !== null || child.signalCode !== null) throw new Error("it has ended");
      await delay(50, undefined, { signal });
    }
  };
  await untilServing(member, healthy());
  return member;
}
