import { readBoltFile, type SnapshotStatus, snapshotStatus } from "@kvorum/backends/boltfile";
import { type File, humanBytes } from "@kvorum/base";
import { drawTable } from "../output/table.ts";
import { formatOf, type UtlContext } from "./context.ts";
import { readSnapshot } from "./snapshot-status.ts";

type LegacyStatus = Omit<SnapshotStatus, "version">;

/** `snapshot status` of etcd 3.5: no version, and the records of all buckets count as keys. */
export async function printLegacyStatus(context: UtlContext, path: string): Promise<void> {
  const format = formatOf(context, FORMATS);
  context.io.stdout.write(`${format(await readSnapshot(path, legacyStatus))}\n`);
}

async function legacyStatus(file: File): Promise<LegacyStatus> {
  const { hash, revision, totalSize } = await snapshotStatus(file);
  const bolt = await readBoltFile(file);
  let totalKey = 0;
  for (const bucket of bolt.buckets) {
    for await (const { keys } of bolt.scan(bucket)) totalKey += keys.length;
  }
  return { hash, revision, totalKey, totalSize };
}

const FORMATS: Readonly<Record<string, (status: LegacyStatus) => string>> = {
  simple: (status) => cellsOf(status).join(", "),
  // 3.5 draws its tables in ASCII, and scripts split them at "|".
  table: (status) =>
    drawTable({ head: ["hash", "revision", "total keys", "total size"], rows: [cellsOf(status)] })
      .replaceAll("│", "|")
      .replaceAll("─", "-")
      .replace(/[┌┬┐├┼┤└┴┘]/g, "+"),
  json: (status) => JSON.stringify(status),
  fields: ({ hash, revision, totalKey, totalSize }) =>
    `"Hash" : ${hash}\n"Revision" : ${revision}\n"Keys" : ${totalKey}\n"Size" : ${totalSize}`,
};

function cellsOf({ hash, revision, totalKey, totalSize }: LegacyStatus): string[] {
  return [hash.toString(16), String(revision), String(totalKey), humanBytes(totalSize)];
}
