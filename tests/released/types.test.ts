import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";

/** What programs that were written against the release do with its types. */
const PROGRAM = `
import type { Engine, ScanBatch, View } from "@kvorum/backends";
import { type Client, op } from "@kvorum/client";
import { type Io, kvorumctl, runTool } from "@kvorum/ctl";
import { RecordSizes, type RemovedSizes, type SizeClass } from "@kvorum/mvcc";
import { type EmbedOptions, Member, type MemberOptions } from "@kvorum/server";
import { createServer } from "node:http";
export { decodeDeleteRangeRequest, decodePutRequest, decodeTxnRequest } from "@kvorum/api";
export { huffmanDecode } from "@kvorum/grpc";
declare const client: Client, view: View, options: MemberOptions;
declare const embed: EmbedOptions, engine: Engine;

const ops = [op.put("a", "1")];
ops.push(op.delete("b"), op.get("c"), op.txn({ success: [op.get("d")] }));
let one = op.get("a");
one = op.delete("a");
await client.kv.txn({ success: ["a"].map((key) => op.get(key)).concat(ops, one) });

for await (const batch of view.scan("key")) batch.packed?.recycle?.();
export const batch: ScanBatch = { keys: [], values: [], packed: undefined };
export const pages = view.pages;

const sizes = new RecordSizes();
const removed: RemovedSizes = sizes.removed();
sizes.put(100);
export const classes: SizeClass[] = sizes.heldSince(removed);

export const texts: string[] = [embed.dataDir, ...Object.values(embed.flags ?? {})];
const { onlineDefragment, compression, zeroCopyReads } = engine.capabilities;
export const can: boolean[] = [onlineDefragment, compression, zeroCopyReads];

const sink = { write() {}, isTerminal: false, columns: 80 };
const { signal: interrupted } = new AbortController();
const io: Io = {
  ...{ stdout: sink, stderr: sink, stdin: process.stdin, env: {}, interrupted },
  askSecret: async () => "",
};
await runTool(kvorumctl, ["version"], io);

await Member.start(options, (handler) => void createServer(handler));
`;

const root = fileURLToPath(new URL("../..", import.meta.url));
const STRICT = ["--strict", "--module", "nodenext", "--target", "es2023", "--types", "node"];

test("a program of the release compiles", () => {
  // Inside the workspace, where the packages are found.
  const cache = join(root, "node_modules", ".cache");
  mkdirSync(cache, { recursive: true });
  const directory = mkdtempSync(join(cache, "released-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "program.mts");
  writeFileSync(path, PROGRAM);
  const tsc = join(root, "node_modules", ".bin", "tsc");
  const args = ["--ignoreConfig", "--noEmit", "--skipLibCheck", ...STRICT, path];
  expect(spawnSync(tsc, args, { cwd: root, encoding: "utf8" })).toMatchObject({
    stdout: "",
    status: 0,
  });
});
