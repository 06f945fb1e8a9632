import { execFile } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startEtcd } from "../support/processes.js";
import { sampleOf } from "../support/sample.js";
import { removeScratch } from "../support/scratch.js";
import { enterConsole, startServedConsole } from "../support/served-console.js";
import {
  expectBuildNamed,
  expectManual,
  expectPagesNamed,
  expectSourceLines,
  identify,
} from "./expect-identity.js";

/** The package as its users get it: packed, or made by npm from a clone, in a folder of its own. */

const root = fileURLToPath(new URL("../..", import.meta.url));
const place = mkdtempSync(join(tmpdir(), "kvorum-package-"));
/** Installing from a clone downloads what builds the package. */
const INSTALL_MAX_MS = 600_000;

afterAll(() => rmSync(place, { recursive: true, force: true }));
afterAll(removeScratch);

async function run(folder: string, command: string, args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(command, args, { cwd: folder });
  return stdout;
}

function hasGlibc(): boolean {
  const { header } = process.report.getReport() as { header: object };
  return "glibcVersionRuntime" in header;
}

async function install(name: string, source: string): Promise<string> {
  const folder = join(place, name);
  mkdirSync(folder);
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
  const empty = mkdtempSync(join(place, "empty-"));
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

async function expectCommandsAndModules(folder: string): Promise<void> {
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

describe("the packed package", () => {
  let folder: string;
  beforeAll(async () => {
    const packed = await run(root, "npm", ["pack", "--pack-destination", place, "--silent"]);
    folder = await install("packed", join(place, packed.trim().split("\n").at(-1)!));
  }, INSTALL_MAX_MS);

  test("has the commands and the modules", async () => {
    await expectCommandsAndModules(folder);
  });

  const bin = () => join(folder, "node_modules", ".bin");
  test("names its version and commit", () => expectBuildNamed(bin(), identify()));
  test("names source lines in its log and in a crash", () => expectSourceLines(bin()));

  test("has the manual, and names its pages by their paths", async () => {
    expectManual(join(folder, "node_modules", "kvorum"));
    await expectPagesNamed(bin());
  });

  async function versionWithout(parts: string[]): Promise<string> {
    const paths = parts.map((part) => join(folder, "node_modules", part)).filter(existsSync);
    for (const path of paths) renameSync(path, `${path}-away`);
    try {
      return await run(folder, "node_modules/.bin/kvorum", ["--version"]);
    } finally {
      for (const path of paths) renameSync(`${path}-away`, path);
    }
  }

  test("does without the optional build of its checksums", async () => {
    expect(await versionWithout(["crc32-sse42"])).toContain("Version");
  });

  test.for<[string, string]>([
    ["@node-rs/crc32-linux-x64-gnu", "the library @node-rs/crc32"],
    ["kvorum/dist/commands", "kvorum/dist/commands/"],
  ])("says in one line that %s is missing", async ([part, name], { skip }) => {
    const whole = join(folder, "node_modules", part);
    const isForHere = process.platform === "linux" && process.arch === "x64" && hasGlibc();
    skip(part.endsWith("x64-gnu") && !isForHere, `${part} is not for this machine`);
    expect(existsSync(whole)).toBe(true);
    await expect(versionWithout([part, "crc32-sse42"])).rejects.toMatchObject({
      stderr: expect.stringMatching(new RegExp(`^the package .*${name}.*npm install .*\\n$`)),
    });
  });

  test("brings no sources, no tests and no package of the workspace", () => {
    const files = readdirSync(join(folder, "node_modules", "kvorum"), {
      recursive: true,
      encoding: "utf8",
    });
    expect(
      files.filter((file) => /\.test\.|(?<!\.d)\.ts$|\.map$|\.html$/.test(file)).sort(),
    ).toEqual(["dist/ui/index.html", "examples/map-engine.ts"]);
    expect(readdirSync(join(folder, "node_modules"))).not.toContain("@kvorum");
  });

  test.each(sampleOf(["node16", "nodenext", "bundler"]))(
    "has types for strict programs: %s",
    async (kind) => {
      cpSync(join(root, "tests", "package", "types.ts.txt"), join(folder, "types.ts"));
      const modules = kind === "bundler" ? "esnext" : kind;
      const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
      const types = ["--types", "node", "--typeRoots", join(root, "node_modules", "@types")];
      const strict = ["--strict", "--exactOptionalPropertyTypes", "--skipLibCheck", "false"];
      const resolution = ["--module", modules, "--moduleResolution", kind, "--target", "es2022"];
      const options = ["--ignoreConfig", "--noEmit", ...types, ...strict, ...resolution];
      await run(folder, process.execPath, [tsc, ...options, "types.ts"]);
    },
  );
});

test(
  "the package installs from a clone",
  async () => {
    const folder = await install("clone", `git+${pathToFileURL(root).href}`);
    await expectCommandsAndModules(folder);
    // npm's clone has none of the changes of this working tree.
    const commit = (await run(root, "git", ["rev-parse", "HEAD"])).slice(0, 7);
    await expectBuildNamed(join(folder, "node_modules", ".bin"), { ...identify(), commit });
  },
  INSTALL_MAX_MS,
);
