import { snapshotStatus as readStatus, type SnapshotStatus } from "@kvorum/backends/boltfile";
import { type File, humanBytes } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { refuseAsSnapshot } from "@kvorum/server/storage";
import { badArguments, CtlError, failure } from "../cli/ctl-error.ts";
import { goJson } from "../output/go-json.ts";
import type { Rows } from "../output/rows.ts";
import { systemText } from "../output/system-text.ts";
import { drawTable } from "../output/table.ts";
import { formatOf, utlVerb } from "./context.ts";

export const snapshotStatus = utlVerb({
  name: "status",
  usage: "status <filename>",
  summary: "Gets backend snapshot status of a given file",
  description: `When --write-out is set to simple, this command prints out comma-separated status lists for each endpoint.
The items in the lists are hash, revision, total keys, total size.`,
  flags: {},
  async run(context, { args }) {
    const [path] = args;
    if (path === undefined || args.length !== 1) {
      throw badArguments("snapshot status requires exactly one argument");
    }
    const format = formatOf(context, FORMATS);
    const status = await readSnapshot(path, readStatus);
    context.io.stdout.write(`${format(status)}\n`);
  },
});

/** Opens a snapshot or a db file for `read`. @throws CtlError */
export async function readSnapshot<Result>(
  path: string,
  read: (file: File) => Promise<Result>,
): Promise<Result> {
  const file = await nodeFileSystem.open(path, "read").catch((cause: unknown) => {
    throw new CtlError("error", `stat ${path}: ${systemText(cause)}`, { cause });
  });
  try {
    await refuseAsSnapshot(nodeFileSystem, path);
    return await read(file);
  } catch (cause) {
    throw failure("error", cause);
  } finally {
    await file.close();
  }
}

type Format = (status: SnapshotStatus) => string;

const FORMATS: Readonly<Record<string, Format>> = {
  simple: (status) => rowsOf(status).rows[0]!.join(", "),
  table: (status) => drawTable(rowsOf(status)),
  json: ({ hash, revision, totalKey, totalSize, version }) =>
    goJson({ hash, revision, totalKey, totalSize, version }),
  fields: ({ hash, revision, totalKey, totalSize, version }) =>
    [
      `"Hash" : ${hash}`,
      `"Revision" : ${revision}`,
      `"Keys" : ${totalKey}`,
      `"Size" : ${totalSize}`,
      `"Version" : ${version}`,
    ].join("\n"),
};

function rowsOf({ hash, revision, totalKey, totalSize, version }: SnapshotStatus): Rows {
  return {
    head: ["hash", "revision", "total keys", "total size", "version"],
    rows: [[hash.toString(16), String(revision), String(totalKey), humanBytes(totalSize), version]],
  };
}
