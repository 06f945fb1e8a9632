import { createMemoryEngine, MemoryDisk } from "@kvorum/backends";
import { bigintToBytes, MemoryFileSystem, utf8 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { Snapshot } from "@kvorum/raft";
import { expect, onTestFinished, test } from "vitest";
import type { MemberOptions } from "../../../boot/member-options.ts";
import { closeMember, type MemberParts, openMember } from "../../../boot/open-member.ts";
import { openDataDir } from "../../../data-dir/data-dir.ts";
import { encodeMembership } from "../../../data-dir/snap-files/membership-json.ts";
import { saveDatabase } from "../../../data-dir/snapshot/save-snapshot.ts";
import { hasReceived } from "../../../data-dir/stores/received-marks.ts";
import { wireSnapshots } from "../../../process/member/wire-snapshots.ts";
import type { ApplyLoop, Install } from "../../../state-machine/apply/apply-loop.ts";
import {
  installContext,
  saveReceivedDatabase,
} from "../../../state-machine/store/install-snapshot.ts";
import { ReceivedStores } from "../../../state-machine/store/received-stores.ts";
import { keyValueOf, recordsOf } from "../../../state-machine/store/testing/records-of.ts";
import { openingOf } from "../../../testing/open-content.ts";
import type { Consensus } from "../consensus.ts";
import type { Peers } from "../peers.ts";

const INDEX = 50;
const lock = async () => ({ release: async () => {} });
const SNAPSHOT: Snapshot = {
  data: encodeMembership({ members: [], removed: [], clusterVersion: undefined }),
  metadata: {
    index: INDEX,
    term: 3,
    confState: {
      voters: [1n],
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    },
  },
};

async function newMember(): Promise<MemberParts> {
  const disk = new MemoryDisk();
  const parts = await openMember({
    ...((await openingOf(nodeClock, new MemoryDisk())).options as MemberOptions),
    name: "default",
    dataDir: "/data",
    fs: new MemoryFileSystem(),
    lockDirectory: lock,
    engine: createMemoryEngine({ disk }),
    initialCluster: () => new Map([["default", ["http://127.0.0.1:1"]]]),
    initialClusterToken: "t",
    initialClusterState: "new",
  });
  onTestFinished(() => closeMember(parts));
  return parts;
}

/** The store of a leader that has authentication on. */
async function leaderAt(index: number) {
  const { opened, position } = await newMember();
  opened.auth.records.setEnabled(true);
  const key = Buffer.concat([bigintToBytes(2n), utf8("_"), bigintToBytes(0n)]);
  opened.buffered.put("key", key, keyValueOf("v"));
  position.current = { index, term: 3 };
  return opened.buffered.view();
}

/** A member that has received a leader's store, and has saved its snapshot. */
async function follower() {
  const parts = await newMember();
  const context = installContext(parts.options, parts.disk.dataDir);
  const received = new ReceivedStores(context, 0);
  const { installer, compactor } = wireSnapshots({
    parts,
    received,
    consensus: { node: { appliedIndex: 0 } } as Consensus,
    applyLoop: { install: (install: Install) => install() } as unknown as ApplyLoop,
    peers: { connect() {}, membersChanged() {} } as unknown as Peers,
  });
  onTestFinished(async () => {
    await Promise.all([compactor.stop(), installer.stop(), received.close()]);
  });
  await received.receive(INDEX, recordsOf(await leaderAt(INDEX)));
  await installer.save(SNAPSHOT);
  return { parts, context, received, installer };
}

test("an install brings the leader's users and position, and a start finds its store", async () => {
  const { parts, installer } = await follower();
  await installer.install(SNAPSHOT, new AbortController().signal);
  expect(parts.opened.auth.isEnabled).toBe(true);
  // The next commit writes it into the engine.
  expect(parts.position.current).toEqual({ index: INDEX, term: 3 });
  const { fs, dataDir, engine } = parts.options;
  const found = await openDataDir({ fs, dataDir, engine: engine.name, lock });
  expect(found.engineDirectory).toBe(parts.opened.engineDirectory);
});

test("a stop ends the reading of the new store, which the next start finds in place", async () => {
  const { parts, installer } = await follower();
  const before = parts.opened.engineDirectory;
  const stop = AbortSignal.abort();
  await expect(installer.install(SNAPSHOT, stop)).rejects.toBe(stop.reason);
  expect(parts.opened.engineDirectory).toBe(before);
  // The old store's last commit bears the snapshot's position, so no start may open it.
  const { fs, dataDir, engine } = parts.options;
  const found = await openDataDir({ fs, dataDir, engine: engine.name, lock });
  expect(found.engineDirectory).not.toBe(before);
});

test("the store of a saved snapshot stays when Raft ignores the same one again", async () => {
  const { context, received } = await follower();
  await received.discard(INDEX);
  expect(await hasReceived(context, INDEX)).toBe(true);
});

test("an install leaves what has arrived of later snapshots", async () => {
  const { context, received, installer } = await follower();
  await received.receive(INDEX + 1, recordsOf(await leaderAt(INDEX + 1)));
  const spool = { fs: new MemoryFileSystem(), path: "/spool" };
  const { chunks } = await saveDatabase(await leaderAt(INDEX + 2), spool);
  await saveReceivedDatabase(context, { index: INDEX + 2, arrival: 1 }, chunks);
  await installer.install(SNAPSHOT, new AbortController().signal);
  const kept = await Promise.all([0, 1, 2].map((later) => hasReceived(context, INDEX + later)));
  expect(kept).toEqual([false, true, true]);
});
