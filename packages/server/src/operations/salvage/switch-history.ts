// Replaces a member's WAL and store with those of a new history.
//
//   build the store -> copy the WAL aside -> write member/salvaging
//     -> write the new WAL -> switch engine.json -> move the old store aside -> remove that file
//
// Until member/salvaging exists, the member is unchanged. While it exists, only a salvage may open
// the directory, and every later step can be repeated. The old files that are moved aside form a
// complete data directory.

import { basename, join } from "node:path";
import { type FileSystem, removeIfPresent, replaceFile, syncNames } from "@kvorum/base";
import {
  dataDirPaths,
  FILES_OF_HISTORY,
  isWalApart,
  MEMBER_FILES,
  memberPath,
} from "../../data-dir/data-dir-paths.ts";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.ts";
import { writeLog } from "../../data-dir/snapshot/restore-snapshot.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { removeCorruptionNote } from "../../data-dir/stores/corruption-note.ts";
import { removeStore } from "../../data-dir/stores/remove-store.ts";
import { StagedStore } from "../../data-dir/stores/staged-store.ts";
import { copySegment } from "../../data-dir/wal/copy-segment.ts";
import { memberFromJson, memberToJson } from "../../shared/cluster/cluster-member.ts";
import type { InstallContext } from "../../state-machine/store/install-snapshot.ts";

/** The content of member/salvaging. The directories are names within the member's. */
interface Switch {
  readonly oldStore: string;
  readonly newStore: string;
  readonly aside: string;
  /** Whether the member has a --wal-dir. */
  readonly isWalApart: boolean;
  /** The new cluster's id, in decimal. */
  readonly clusterId: string;
  /** The new cluster's only member, as `memberToJson` writes it. */
  readonly member: string;
}

/**
 * Switches the member to the new history.
 * @param newStore the name of a complete and closed store beside the one in use
 * @param evidence as `beginRepair` returns it
 * @returns the path of the old data directory
 */
export async function switchHistory(
  context: InstallContext,
  parts: { readonly newStore: string; readonly cluster: NewCluster; readonly evidence: string },
): Promise<string> {
  const { fs, dataDir } = context;
  const { newStore, cluster, evidence } = parts;
  // The directory gets another prefix than a repair's old store, or the next repair would remove
  // it.
  const aside = basename(evidence).replace(MEMBER_FILES.oldStore, MEMBER_FILES.salvaged);
  const old = dataDirPaths(join(dataDir.memberDirectory, aside));
  // An interrupted attempt may have left a partial copy.
  await removeIfPresent(fs, old.path, { recursive: true });
  await copyFiles(fs, { from: dataDir.walDirectory, to: old.walDirectory, ending: ".wal" });
  await copyFiles(fs, { from: dataDir.snapDirectory, to: old.snapDirectory, ending: ".snap" });
  await fs.writeFile(old.engineFile, await fs.readFile(dataDir.engineFile));
  await syncNames(fs, old.memberDirectory);
  const planned: Switch = {
    oldStore: basename(dataDir.engineDirectory),
    newStore,
    aside,
    isWalApart: isWalApart(dataDir),
    clusterId: String(cluster.id),
    member: memberToJson(cluster.members[0]!),
  };
  const path = memberPath(dataDir, "salvaging");
  await replaceFile(fs, path, Buffer.from(`${JSON.stringify(planned)}\n`));
  return takeLastSteps(context, planned);
}

/** Finishes a switch that was interrupted. @returns the path of the old data directory */
export async function finishSwitch(context: InstallContext): Promise<string> {
  const { fs, dataDir } = context;
  const planned = JSON.parse(String(await fs.readFile(memberPath(dataDir, "salvaging")))) as Switch;
  if (planned.isWalApart !== isWalApart(dataDir)) {
    throw new StorageError("INVALID", "give the same --wal-dir as when the salvage was begun");
  }
  await dataDir.lockLog();
  return takeLastSteps(context, planned);
}

async function takeLastSteps({ fs, dataDir }: InstallContext, planned: Switch): Promise<string> {
  const { memberDirectory, walDirectory, snapDirectory } = dataDir;
  await fs.syncDirectory(memberDirectory);
  const member = memberFromJson(planned.member);
  await removeFiles(fs, walDirectory, (name) => name.endsWith(".wal"));
  await removeFiles(fs, snapDirectory, (name) => /\.(snap|snap\.db|received)$/.test(name));
  await removeFiles(fs, memberDirectory, (name) => FILES_OF_HISTORY.includes(name));
  await writeLog({ fs }, dataDir, {
    members: [member],
    self: member.id,
    id: BigInt(planned.clusterId),
  });
  await new StagedStore({ fs, dataDir }, planned.newStore).commit(dataDir.storedEngine);
  const old = dataDirPaths(join(memberDirectory, planned.aside));
  const directory = join(memberDirectory, planned.oldStore);
  // A store behind a link, or on its own mount, is not moved.
  if ((await fs.stat(directory)) !== undefined && !(await fs.isElsewhere?.(directory))) {
    await fs.rename(directory, join(old.memberDirectory, planned.oldStore));
    await fs.syncDirectory(old.memberDirectory);
  }
  // This removes the old store's index checkpoint, which is all that is left here.
  await removeStore({ fs, directory });
  await removeCorruptionNote({ fs, dataDir });
  await fs.syncDirectory(memberDirectory);
  await fs.remove(memberPath(dataDir, "salvaging"));
  await fs.syncDirectory(memberDirectory);
  return old.path;
}

async function copyFiles(
  fs: FileSystem,
  { from, to, ending }: Readonly<Record<"from" | "to" | "ending", string>>,
): Promise<void> {
  await fs.makeDirectory(to);
  for (const name of await fs.list(from)) {
    if (!name.endsWith(ending)) continue;
    const source = await fs.open(join(from, name), "read");
    await copySegment(fs, source, join(to, name)).finally(() => source.close());
  }
  await fs.syncDirectory(to);
}

async function removeFiles(fs: FileSystem, directory: string, isOld: (name: string) => boolean) {
  for (const name of (await fs.list(directory)).filter(isOld))
    await fs.remove(join(directory, name));
  await fs.syncDirectory(directory);
}
