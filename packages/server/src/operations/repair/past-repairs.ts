// member/repairs.json: the last repairs of this member's store, for operators and the repair limit.

import { decodeText, replaceFile } from "@kvorum/base";
import { memberPath } from "../../data-dir/data-dir-paths.ts";
import type { NoteLocation } from "../../data-dir/stores/corruption-note.ts";

export interface PastRepair {
  /** When it was made, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
  /** What was wrong with the old store. */
  readonly reason: string;
  /** Where the new store came from, such as "member 8e9e05c52164694d". */
  readonly source: string;
  /** The path of the old store. It need not exist: it may have been missing, or deleted since. */
  readonly evidence: string;
}

type Location = Pick<NoteLocation, "fs"> & {
  readonly dataDir: Pick<NoteLocation["dataDir"], "memberDirectory">;
};

/** Bounds the file. At two repairs a day that is more than a month. */
const REPAIRS_KEPT = 100;

/** Oldest first. A file that is not such a list counts as none, since it must not stop a start. */
export async function readRepairs(location: Location): Promise<PastRepair[]> {
  const path = pastRepairsPath(location.dataDir);
  if ((await location.fs.stat(path)) === undefined) return [];
  const decoded = decodeText(await location.fs.readFile(path));
  if (decoded.kind === "error") return [];
  let content: unknown;
  try {
    content = JSON.parse(decoded.text);
  } catch {
    return [];
  }
  return Array.isArray(content) ? content.filter(isRepair) : [];
}

/** Replaces the list atomically and durably. */
export async function writeRepairs(
  { fs, dataDir }: Location,
  repairs: readonly PastRepair[],
): Promise<void> {
  const path = pastRepairsPath(dataDir);
  const text = `${JSON.stringify(repairs.slice(-REPAIRS_KEPT), undefined, 2)}\n`;
  await replaceFile(fs, path, Buffer.from(text));
  await fs.syncDirectory(dataDir.memberDirectory);
}

export function pastRepairsPath({ memberDirectory }: Location["dataDir"]): string {
  return memberPath({ memberDirectory }, "repairs");
}

function isRepair(value: unknown): value is PastRepair {
  const { timeMs, reason, source, evidence } = (value ?? {}) as Record<string, unknown>;
  const areTexts = [reason, source, evidence].every((each) => typeof each === "string");
  return areTexts && Number.isFinite(timeMs);
}
