// Reads and writes the owner record (format/owner-record.ts).
import { goQuote } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError, ignoreMissing, objectError } from "../backup-error.ts";
import { OWNER_RECORDS, ownerName, ownerNumberOf, RETIRED, timelineOf } from "../format/names.ts";
import { isOwnerRecord, type OwnerRecord } from "../format/owner-record.ts";
import { backupLimits } from "../limits.ts";
import { TargetError } from "../target/target-error.ts";

/** The newest record of an archive. */
export interface Owner extends OwnerRecord {
  readonly number: number;
  /** The older records that were listed with it. */
  readonly outdated: readonly number[];
}

/** The command that makes a cluster the owner. */
export const CLAIM_COMMAND = "kvorumctl backup claim";

/**
 * @returns undefined if the archive has no owner
 * @throws BackupError if the newest record is corrupt, or of a later format
 */
export async function readOwner(archive: Archive): Promise<Owner | undefined> {
  for (let attempt = 0; attempt < backupLimits.readAttemptsMax; attempt++) {
    const outdated = await listOwnerRecords(archive);
    const number = outdated.pop();
    if (number === undefined) return undefined;
    const name = ownerName(number);
    // The owner may have written two more records since the listing, and removed this one.
    const content = await archive.read(name).catch(ignoreMissing);
    if (content === undefined) continue;
    if (isOwnerRecord(content.header)) return { ...content.header, number, outdated };
    throw objectError("ALTERED", name, "has an invalid header");
  }
  const message = `${archive.url} lists an owner record that it does not have`;
  throw new TargetError("UNAVAILABLE", message, { isTransient: true });
}

/** The numbers of the records, in ascending order. */
export async function listOwnerRecords(archive: Archive): Promise<number[]> {
  const objects = await Array.fromAsync(archive.list(OWNER_RECORDS));
  return objects.flatMap(({ name }) => ownerNumberOf(name) ?? []);
}

/**
 * Creates the record with this number.
 * @returns false if another writer has created it. True doesn't prove that the record is the newest,
 *   since old numbers are removed, and are then free again. `becomeOwner` checks that.
 */
export function writeOwner(
  archive: Archive,
  { number, outdated: _, ...record }: Owner,
): Promise<boolean> {
  const name = ownerName(number);
  return archive.create(name, archive.seal(name, record));
}

/** Creates a record, and checks that the archive then names its cluster. */
export async function becomeOwner(archive: Archive, owner: Owner): Promise<boolean> {
  if (!(await writeOwner(archive, owner))) return false;
  const { id, jump } = (await readOwner(archive))?.cluster ?? owner.cluster;
  return id === owner.cluster.id && jump === owner.cluster.jump;
}

/**
 * The name of each timeline's last segment, or else of its last window. The name sorts later
 * whenever the timeline has grown, and it can be read without the encryption key.
 */
export async function readTips(archive: Archive): Promise<Record<string, string>> {
  const windows = [...(await archive.windows())].filter(([, from]) => from !== RETIRED);
  const tips: Record<string, string> = {};
  for (const [timeline, window] of new Map(windows.map(([name]) => [timelineOf(name), name]))) {
    // A window that this reader may not list has only its name.
    const last = await archive.lastSegment(window).catch((error) => void asBackupError(error));
    tips[timeline] = last?.name ?? window;
  }
  return tips;
}

/** Names the owner in a message. */
export function ownerText({ cluster, signer }: OwnerRecord): string {
  return `cluster ${cluster.id} (${goQuote(signer)})`;
}
