import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Archive, openTarget } from "@kvorum/backup";
import { nodeClock, thisBuild } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { startEtcd } from "../support/processes.ts";
import { kv, put, Rpc } from "../support/rpc.ts";
import {
  expectBuildNamed,
  expectPagesNamed,
  expectSourceLines,
  identify,
} from "./expect-identity.ts";

/** How a build learns its version and commit, and where it names them. */

const root = fileURLToPath(new URL("../..", import.meta.url));
const read = (path: string) => readFileSync(join(root, path), "utf8");
const { version } = JSON.parse(read("package.json"));

test("the version stands in the root's package.json, and what repeats it agrees", () => {
  const lock = JSON.parse(read("package-lock.json"));
  expect([lock.version, lock.packages[""].version]).toEqual([version, version]);
  const workspaces = Object.keys(lock.packages).filter((path) =>
    /^(bench|packages\/\w+)$/.test(path),
  );
  expect(workspaces).toContain("packages/server");
  for (const path of workspaces) expect(read(`${path}/package.json`)).not.toContain('"version"');
  expect(read("packaging/statefulset.yaml")).toContain(`/kvorum:${version}\n`);
});

describe("the commit of", () => {
  const LOCK = { packages: { "node_modules/a": { version: "1.0.0" } } };
  /** Under a hook of git, its variables would name the real repository. */
  const env = { PATH: process.env.PATH };

  function git(cwd: string, ...args: string[]): string {
    const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    return execFileSync("git", [...author, ...args], { cwd, env, encoding: "utf8" }).trim();
  }

  function writeSources(folder: string): string {
    const files = {
      "package.json": '{ "version": "1.2.3" }',
      "package-lock.json": JSON.stringify(LOCK),
      ".gitattributes": read(".gitattributes"),
      "scripts/package/exported-commit.txt": "$Format:%H$\n",
    };
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), text);
    }
    return folder;
  }

  function repository() {
    const folder = writeSources(scratchDirectory("repository"));
    git(folder, "init", "--quiet");
    git(folder, "add", ".");
    git(folder, "commit", "--quiet", "--message", folder);
    return { folder, commit: git(folder, "rev-parse", "HEAD").slice(0, 7) };
  }

  test("a clone is its HEAD, marked if a tracked file was changed", () => {
    const { folder, commit } = repository();
    writeFileSync(join(folder, "untracked"), "");
    expect(identify(folder)).toEqual({ version: "1.2.3", commit });
    writeFileSync(join(folder, "package.json"), '{"version":"1.2.3"}');
    expect(identify(folder).commit).toBe(`${commit}-dirty`);
  });

  test("a clone is marked for its lock file only if that has other versions", () => {
    const { folder, commit } = repository();
    const lock = join(folder, "package-lock.json");
    writeFileSync(lock, JSON.stringify(LOCK).replace('"version"', '"peer":true,"version"'));
    expect(identify(folder).commit).toBe(commit);
    writeFileSync(lock, JSON.stringify(LOCK).replace("1.0.0", "1.0.1"));
    expect(identify(folder).commit).toBe(`${commit}-dirty`);
  });

  test("a clone is renewed by a build that has nothing to bundle", () => {
    const { folder } = repository();
    cpSync(join(root, "scripts"), join(folder, "scripts"), { recursive: true });
    symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
    for (const path of ["packages/ui/dist-page", "dist"])
      mkdirSync(join(folder, path), { recursive: true });
    writeFileSync(join(folder, "dist", "build.json"), JSON.stringify(identify(folder)));
    writeFileSync(join(folder, "dist", ".built"), "");
    git(folder, "commit", "--quiet", "--all", "--allow-empty", "--message", "next");
    execFileSync(process.execPath, ["scripts/package/build.mjs"], { cwd: folder });
    const { commit } = JSON.parse(readFileSync(join(folder, "dist", "build.json"), "utf8"));
    expect(commit).toBe(git(folder, "rev-parse", "HEAD").slice(0, 7));
  });

  test("a clone is its own under a hook of another repository", () => {
    const [{ folder, commit }, other] = [repository(), repository()];
    expect(identify(folder, { ...env, GIT_DIR: join(other.folder, ".git") }).commit).toBe(commit);
  });

  test("a clone is unknown without git", () => {
    expect(identify(repository().folder, { PATH: "/nonexistent" }).commit).toBe("unknown");
  });

  test("a copy is unknown, also inside another repository", () => {
    const copy = writeSources(join(repository().folder, "vendor"));
    expect(identify(copy).commit).toBe("unknown");
    mkdirSync(join(copy, ".git"));
    expect(identify(copy).commit).toBe("unknown");
  });

  test("an export is the exported one, also inside another repository", () => {
    const [{ folder, commit }, other] = [repository(), repository()];
    git(folder, "archive", "--prefix=vendor/", "--output=export.tar", "HEAD");
    execFileSync("tar", ["-xf", join(folder, "export.tar")], { cwd: other.folder });
    expect(identify(join(other.folder, "vendor")).commit).toBe(commit);
  });
});

describe("the workspace's build", () => {
  const bin = join(root, "node_modules", ".bin");
  test("names its version and commit", () => expectBuildNamed(bin, thisBuild()));
  test("names source lines in its log and in a crash", () => expectSourceLines(bin));
  test("names the manual's pages by their paths", () => expectPagesNamed(bin));

  test.each(["kvorumctl", "kvorumutl"])("names source lines when %s crashes", (command) => {
    const planted = "data:text/javascript,process.argv.slice=()=>{throw new Error('planted')}";
    const args = ["--import", planted, join(root, "dist", "bin", `${command}.cjs`)];
    const { stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
    const [, file, line] = /\((packages\/\S+\.ts):(\d+)\)/.exec(stderr) ?? [];
    expect(file, stderr).toBeDefined();
    expect(read(file!).split("\n")[Number(line) - 1]).toContain("process.argv.slice(");
  });
});

test("a backup takes a new base after an upgrade, and none after a restart", async () => {
  const place = scratchDirectory("upgrade");
  const filter = (path: string) => !/\/dist\/(shared|cache|ui)$|\/kvorum(ctl|utl)/.test(path);
  cpSync(join(root, "dist"), join(place, "dist"), { recursive: true, filter });
  symlinkSync(join(root, "node_modules"), join(place, "node_modules"));
  const url = `file://${join(place, "archive")}`;
  const archive = new Archive({ target: await openTarget(url), key: undefined, clock: nodeClock });
  const releases = async () => {
    const found: string[] = [];
    for (const window of (await archive.windows()).keys()) {
      for (const base of await archive.bases(window, 0)) {
        found.push((await archive.readManifest(window, base)).rules.release);
      }
    }
    return found;
  };
  const expected = new Set<string>();
  for (const commit of ["aaaaaaa", "aaaaaaa", "bbbbbbb"]) {
    writeFileSync(join(place, "dist", "build.json"), JSON.stringify({ version, commit }));
    const options = { dataDir: join(place, "data"), args: ["--backup-url", url] };
    const member = await startEtcd(join(place, "dist", "bin", "kvorum.cjs"), options);
    onTestFinished(() => member.stop());
    const rpc = new Rpc(member.endpoint);
    await rpc.call(kv.put, put({ key: Buffer.from("key") }));
    rpc.close();
    expected.add(`${version} (commit ${commit})`);
    await expect.poll(releases).toEqual([...expected]);
    await member.stop();
  }
});
