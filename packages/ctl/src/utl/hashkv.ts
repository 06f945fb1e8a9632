import { type FileHash, hashKvOfFile } from "@kvorum/backends/boltfile";
import { CtlError } from "../cli/ctl-error.ts";
import { flag } from "../cli/flags.ts";
import { drawTable } from "../output/table.ts";
import { formatOf, utlVerb } from "./context.ts";
import { readSnapshot } from "./snapshot-status.ts";

export const hashKv = utlVerb({
  name: "hashkv",
  usage: "hashkv <filename>",
  summary: "Prints the KV history hash of a given file",
  flags: { rev: flag.int("maximum revision to hash (default: latest revision)") },
  async run(context, { args, flags }) {
    const [path] = args;
    if (path === undefined || args.length !== 1) {
      throw new CtlError("error", `accepts 1 arg(s), received ${args.length}`);
    }
    const format = formatOf(context, FORMATS);
    const result = await readSnapshot(path, (file) => hashKvOfFile(file, flags.rev));
    if (typeof result === "string") throw new CtlError("error", REFUSALS[result]);
    context.io.stdout.write(`${format(result)}\n`);
  },
});

const REFUSALS = {
  compacted: "mvcc: required revision has been compacted",
  future: "mvcc: required revision is a future revision",
};

const FORMATS: Readonly<Record<string, (result: FileHash) => string>> = {
  simple: (result) => cellsOf(result).join(", "),
  table: (result) =>
    drawTable({ head: ["hash", "hash revision", "compact revision"], rows: [cellsOf(result)] }),
  json: (result) => JSON.stringify(result),
  fields: ({ hash, hashRevision, compactRevision }) =>
    `"Hash" : ${hash}\n"Hash revision" : ${hashRevision}\n"Compact revision" : ${compactRevision}`,
};

function cellsOf({ hash, hashRevision, compactRevision }: FileHash): string[] {
  return [hash, hashRevision, compactRevision].map(String);
}
