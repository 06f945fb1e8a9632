import { whilePortsAreTaken } from "../compare/servers/addresses.ts";
import type { Host, Leadership } from "../compare/servers/host.ts";
import { startServer } from "../compare/servers/server-process.ts";
import type { Target } from "../compare/servers/target.ts";
import { OVERDUE_MS, type SteadyWriter, sleep } from "./steady-writer.ts";

/** A cluster under load, with the roles that its members had before the disruption. */
export interface Scene extends Leadership {
  readonly host: Host;
  /** It writes at a follower. */
  readonly writer: SteadyWriter;
}

/** Something that happens to a cluster and may keep it from acknowledging writes for a while. */
export interface Disruption {
  /** As on the command line. */
  readonly name: string;
  readonly title: string;
  /** The leader does not come back. */
  readonly endsLeader?: true;
  /** Default: it applies to every server. */
  readonly appliesTo?: (target: Target) => boolean;
  run(scene: Scene): Promise<void>;
}

export const DISRUPTIONS: readonly Disruption[] = [
  {
    name: "kill",
    title: "the leader is killed",
    endsLeader: true,
    run: ({ leader }) => leader.kill(),
  },
  {
    name: "stop",
    title: "the leader is stopped with SIGTERM",
    endsLeader: true,
    run: ({ leader }) => leader.stop(),
  },
  {
    name: "silence",
    title: "the leader falls silent",
    endsLeader: true,
    async run({ leader, writer }) {
      // Its connections stay open, like those of a host that has lost its power.
      await leader.suspend();
      await recovered(writer).finally(() => leader.kill());
    },
  },
  {
    name: "rolling-restart",
    title: "a rolling restart",
    appliesTo: ({ isPersistent }) => isPersistent,
    run: (scene) => restartInTurn(scene, []),
  },
  {
    name: "engine-change",
    title: "a rolling change of engine",
    appliesTo: ({ isPersistent, backend }) => isPersistent && backend !== undefined,
    run(scene) {
      const { backend = "", isModule } = scene.host.target;
      const next = backend.split("?")[0] === "leveldb" ? "lmdb" : "leveldb";
      const previous = isModule ? ["--previous-backend", backend] : [];
      return restartInTurn(scene, ["--backend", next, ...previous]);
    },
  },
];

/** Waits until puts are acknowledged again, and long enough for those that were held up. */
export async function recovered(writer: SteadyWriter): Promise<void> {
  await writer.acknowledged();
  await sleep(OVERDUE_MS);
}

/**
 * Restarts the members as a careful operator does: the leader last, each without clients, and the
 * next one only once the one before serves linearizable reads.
 */
async function restartInTurn(scene: Scene, newArgs: readonly string[]): Promise<void> {
  const { host, leader, followers, writer } = scene;
  const { identity, moreArgs = [] } = host.options;
  for (const member of [...followers, leader]) {
    const { dataDir, endpoint, place } = member;
    if (writer.endpoint === endpoint) {
      await writer.moveTo(followers.find((other) => other !== member)!.endpoint);
    }
    await member.stop();
    const start = { dataDir, endpoint, place, identity, moreArgs: [...moreArgs, ...newArgs] };
    const restarted = await whilePortsAreTaken(() => startServer(host.target, start));
    host.members[host.members.indexOf(member)] = restarted;
    if (member !== leader) await recovered(writer);
  }
}
