import { once } from "node:events";
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { reservePort, runProgram, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { enterConsole, startServedConsole } from "../support/served-console.ts";
import {
  expectBuildNamed,
  expectManual,
  expectPagesNamed,
  expectSourceLines,
  identify,
} from "./expect-identity.ts";

/** The archive for machines without Node, in an environment that has none. */

const root = fileURLToPath(new URL("../..", import.meta.url));
/** It takes the runtime from the registry. */
const RELEASE_MAX_MS = 600_000;
const isForHere = process.platform === "linux" && ["x64", "arm64"].includes(process.arch);
if (!isForHere) console.log(`skipped: there is no archive for ${process.platform}-${process.arch}`);

describe.skipIf(!isForHere)("the archive", () => {
  let folder: string;
  let env: NodeJS.ProcessEnv;
  const command = (name: string, ...args: readonly string[]) =>
    runProgram(join(folder, name), args, { env });

  beforeAll(async () => {
    const place = scratchDirectory("release");
    const release = [process.execPath, join(root, "scripts/package/release.mjs")];
    // The weakest compression takes a third of the time.
    await runProgram("sh", ["-c", 'umask 077; GZIP=-1 exec "$0" "$1"', ...release], { cwd: place });
    const [archive] = readdirSync(place);
    await runProgram("tar", ["-xpzf", archive!], { cwd: place });
    folder = join(place, archive!.replace(".tar.gz", ""));
    const path = join(place, "path");
    mkdirSync(path);
    for (const tool of ["sh", "dirname", "readlink", "uname"]) {
      const { stdout } = await runProgram("sh", ["-c", `command -v ${tool}`]);
      symlinkSync(stdout.trim(), join(path, tool));
    }
    env = { PATH: path };
  }, RELEASE_MAX_MS);

  test("serves and is asked without a Node on the path, also through a link", async () => {
    const [client, peer] = [await reservePort(), await reservePort()].map(
      (port) => `127.0.0.1:${port}`,
    );
    const urls = [
      `--listen-client-urls=http://${client}`,
      `--advertise-client-urls=http://${client}`,
    ];
    const peers = [
      `--listen-peer-urls=http://${peer}`,
      `--initial-advertise-peer-urls=http://${peer}`,
    ];
    const link = join(folder, "..", "etcd");
    symlinkSync(join(folder, "etcd-bin", "etcd"), link);
    const data = [`--data-dir=${join(folder, "data")}`, `--initial-cluster=default=http://${peer}`];
    const args = [...data, ...urls, ...peers, "--backend=sqlite?values=zstd", "--log-level=error"];
    const server = spawnProgram(link, args, { env, stdio: "inherit" });
    try {
      const ask = (...words: string[]) => command("kvorumctl", "--endpoints", client!, ...words);
      await expect
        .poll(() => ask("put", "key", "value").catch(String))
        .toMatchObject({
          stdout: "OK\n",
        });
      expect((await ask("get", "key")).stdout).toBe("key\nvalue\n");
      expect(readFileSync(`/proc/${server.pid}/comm`, "utf8")).toBe("etcd\n");
      const tool = [join(folder, "kvorumctl")];
      const served = await startServedConsole(
        tool,
        ["--endpoints", client!],
        scratchDirectory("empty"),
      );
      const { url, cookie } = await enterConsole(served.address());
      const response = await fetch(`${url}ui/`, { headers: { cookie } });
      expect(await response.text()).toContain('<div id="page">');
      await served.stop();
    } finally {
      server.kill();
      await once(server, "exit");
    }
  });

  test("names its version and commit", () => expectBuildNamed(folder, identify()));
  test("names source lines in its log and in a crash", () => expectSourceLines(folder));

  test("has the manual at its top, and names its pages by their paths", async () => {
    expectManual(folder);
    await expectPagesNamed(folder);
  });

  test("has etcd's names only in a folder of their own", async () => {
    expect(readdirSync(folder).filter((name) => name.startsWith("etcd"))).toEqual(["etcd-bin"]);
    for (const tool of ["etcdctl", "etcdutl"]) {
      expect((await command(`etcd-bin/${tool}`, "version")).stdout).toContain(`${tool} version: 3`);
    }
  });

  test("can be read by every user, whatever the umask of its maker", async () => {
    const { stdout } = await runProgram("find", [
      folder,
      "-name",
      "data",
      "-prune",
      "-o",
      "!",
      "-perm",
      "-o=r",
      "-print",
    ]);
    expect(stdout).toBe("");
  });

  test("refuses a folder whose name would hide its Node", async () => {
    renameSync(folder, `${folder}:a`);
    onTestFinished(() => renameSync(`${folder}:a`, folder));
    await expect(runProgram(`${folder}:a/kvorumctl`, ["version"], { env })).rejects.toThrow(
      "has a colon",
    );
  });

  test("has the licences of the runtime and of what is bundled", () => {
    const text = readFileSync(join(folder, "LICENCES.txt"), "utf8");
    for (const name of ["Node.js is licensed", "lmdb 3", "better-sqlite3 13", "@grpc/grpc-js 1"]) {
      expect(text).toContain(name);
    }
  });

  test("names what is missing, and the machine that it is for", async () => {
    const uname = join(env.PATH!, "uname");
    rmSync(uname);
    writeFileSync(uname, "#!/bin/sh\necho Linux riscv64\n", { mode: 0o755 });
    await expect(command("kvorumctl", "version")).rejects.toMatchObject({
      stderr: expect.stringMatching(/^This archive .* not for Linux riscv64.*\n$/),
    });

    writeFileSync(
      uname,
      `#!/bin/sh\necho Linux ${process.arch === "x64" ? "x86_64" : "aarch64"}\n`,
    );
    rmSync(join(folder, "lib", "node"));
    await expect(command("kvorumctl", "version")).rejects.toMatchObject({
      stderr: expect.stringMatching(/^\S+lib\/node is missing: unpack the archive again; .*\n$/),
    });
  });
});
