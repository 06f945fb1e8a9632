// Installs the package in a folder of its own, as its users do, and tries it there.

import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgram, scratchDirectory } from "@kvorum/base/testing";
import { expect } from "vitest";
import { startEtcd } from "../support/processes.ts";
import { enterConsole, startServedConsole } from "../support/served-console.ts";

export const root = fileURLToPath(new URL("../..", import.meta.url));
/** Installing from a clone downloads what builds the package. */
export const INSTALL_MAX_MS = 1_200_000;

export async function run(
  folder: string,
  command: string,
  args: readonly string[],
): Promise<string> {
  const { stdout } = await runProgram(command, args, { cwd: folder });
  return stdout;
}

export async function install(source: string): Promise<string> {
  const folder = scratchDirectory("installed");
  // Without it npm takes the next folder above that has one.
  writeFileSync(join(folder, "package.json"), '{"type": "module"}');
  await run(folder, "npm", ["install", source, "--prefer-offline", "--no-audit", "--no-fund"]);
  return folder;
}

const PROGRAM = `
import { startEmbedded } from "kvorum";
import { Client } from "kvorum/client";
import { BUCKETS } from "kvorum/engine";
import { testEngine } from "kvorum/engine/conformance";

for (const backend of ["lmdb", "leveldb", "lmdb?values=zstd", "memory"]) {
  // The second start reads what the first stored, in the threads of the engine.
  for (const value of ["first", "second"]) {
    const server = await startEmbedded({ dataDir: backend, backend });
    const client = new Client({ endpoints: server.endpoints });
    const { kvs } = await client.kv.get("key");
    console.log(backend, kvs[0]?.value.toString().trim());
    await client.kv.put("key", value.padEnd(1000));
    client.close();
    await server.stop();
  }
}
console.log(BUCKETS.length, typeof testEngine);
`;

/** The console by kvorumctl, in a folder without anything, for a member of the package. */
async function expectConsole(folder: string): Promise<void> {
  const bin = (name: string) => join(folder, "node_modules", ".bin", name);
  const empty = scratchDirectory("empty");
  const member = await startEtcd(bin("kvorum"), { args: ["--backend=memory"] });
  const served = await startServedConsole(
    [bin("kvorumctl")],
    ["--endpoints", member.endpoint],
    empty,
  );
  const { url, cookie } = await enterConsole(served.address());
  const [atMember, byTool] = await Promise.all([
    fetch(`http://${member.endpoint}/ui/`).then((response) => response.text()),
    fetch(`${url}ui/`, { headers: { cookie } }).then((response) => response.text()),
  ]);
  expect(atMember).toContain('<div id="page">');
  expect(byTool).toBe(atMember);
  await Promise.all([served.stop(), member.stop()]);
  expect(readdirSync(empty)).toEqual([]);
}

export async function expectCommandsAndModules(folder: string): Promise<void> {
  // It would hide a real etcd.
  expect(readdirSync(join(folder, "node_modules", ".bin")).join()).not.toContain("etcd");
  writeFileSync(join(folder, "program.js"), PROGRAM);
  expect((await run(folder, process.execPath, ["program.js"])).split("\n")).toEqual([
    ...["lmdb", "leveldb", "lmdb?values=zstd", "memory"].flatMap((name) => [
      `${name} undefined`,
      `${name} first`,
    ]),
    "10 function",
    "",
  ]);
  await expectConsole(folder);
}
