import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Build } from "@kvorum/base/node";
import { intoThreads, runProgram, scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import { launchServer, startEtcd } from "../support/processes.ts";
import { kv, put, Rpc } from "../support/rpc.ts";

/** What holds for each kind of install. `bin` is the folder with its commands. */

const root = fileURLToPath(new URL("../..", import.meta.url));

/** What a build of the sources in `folder` must call itself. */
export function identify(folder = root, env = process.env): Build {
  const script = `import { identify } from "${pathToFileURL(join(root, "scripts/package/stamp.mjs"))}";
    console.log(JSON.stringify(identify(process.cwd())));`;
  const args = ["--input-type=module", "-e", script];
  return JSON.parse(execFileSync(process.execPath, args, { cwd: folder, env, encoding: "utf8" }));
}

export async function expectBuildNamed(bin: string, { version, commit }: Build): Promise<void> {
  for (const command of ["kvorum", "kvorumctl", "kvorumutl", "kvorum-bench"]) {
    const { stdout } = await runProgram(join(bin, command), ["--version"]);
    const lines = stdout.toLowerCase().split("\n");
    expect(lines).toContain(`${command} version: ${version}`);
    expect(lines).toContain(`git sha: ${commit}`);
  }
  const member = await startEtcd(join(bin, "kvorum"), { args: ["--backend=memory"] });
  onTestFinished(() => member.stop());
  expect(member.log()).toContain(`"git-sha":"${commit}","kvorum-version":"${version}"`);
  const metrics = await (await fetch(`http://${member.endpoint}/metrics`)).text();
  expect(metrics).toContain(`kvorum_build_info{version="${version}",commit="${commit}"} 1`);
  const host = await (await fetch(`http://${member.endpoint}/ui/api/host`)).json();
  expect(host).toMatchObject({ version, commit });
}

/**
 * Makes each worker thread throw when it responds, once the file `fail` is beside this one. The
 * error is passed on as corruption, since a member retries an IO error for a minute.
 */
const FAILING_THREADS = `const { parentPort } = require("node:worker_threads");
const post = parentPort?.postMessage.bind(parentPort);
if (parentPort) parentPort.postMessage = (...args) => {
  if (args[0].error) args[0].error.code = "CORRUPT";
  else if (require("node:fs").existsSync(__dirname + "/fail")) throw new Error("planted");
  post(...args);
};`;

/** Crashes a member in its commit thread, and looks up in the sources what its log names. */
export async function expectSourceLines(bin: string): Promise<void> {
  const scratch = scratchDirectory("crash");
  const preload = join(scratch, "preload.cjs");
  writeFileSync(preload, FAILING_THREADS + intoThreads(preload));
  const through = ["env", `NODE_OPTIONS=--require "${preload}"`];
  const member = await launchServer(join(bin, "kvorum"), { through });
  await member.serving();
  const rpc = new Rpc(member.endpoint);
  onTestFinished(() => rpc.close());
  writeFileSync(join(scratch, "fail"), "");
  // The member may end before it responds.
  await Promise.allSettled([rpc.call(kv.put, put({ key: Buffer.from("key") }))]);
  await member.exited;
  await expect.poll(member.log).toMatch(/"level":"fatal".*\n/);

  const lines: { level: string; caller: string; error?: string }[] = member
    .log()
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  expect(lines.length).toBeGreaterThan(10);
  for (const { caller } of lines) {
    expect(sourceLines(caller).join("\n"), caller).toMatch(/\.(info|warn|error|fatal)\(|\]\(/);
  }
  const stack = lines.find(({ level }) => level === "fatal")!.error!;
  expect(stack).not.toMatch(/\/dist\/.*:\d+:\d+/);
  const frames = stack.match(/packages\/\S+\.ts:\d+/g) ?? [];
  const code = frames.flatMap(sourceLines).join("\n");
  expect(code).toContain("port.postMessage(");
  expect(code).toContain("new BackendError(");
}

let sources: readonly string[] | undefined;

/** The line at "folder/file.ts:12", in each source file whose path ends so. */
function sourceLines(position: string): string[] {
  sources ??= readdirSync(join(root, "packages"))
    .map((name) => join(root, "packages", name, "src"))
    .filter((folder) => existsSync(folder))
    .flatMap((folder) => filesIn(folder));
  const [file, line] = position.split(":");
  return sources
    .filter((path) => path.endsWith(`/${file}`))
    .map((path) => readFileSync(path, "utf8").split("\n")[Number(line) - 1] ?? "");
}

function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) =>
    join(folder, name),
  );
}

/** A help text, a log line and an error each name a page by a path that can be opened. */
export async function expectPagesNamed(bin: string): Promise<void> {
  const failure = (error: { stderr: string }) => error.stderr;
  const scratch = scratchDirectory("manual");
  const engine = join(scratch, "none.mjs");
  const member = await launchServer(join(bin, "kvorum"), { args: ["--backend", engine] });
  await member.exited;
  await expect.poll(member.log).toContain(".md");
  const texts = [
    member.log(),
    (await runProgram(join(bin, "kvorum-bench"), ["--help"])).stdout,
    await runProgram(join(bin, "kvorumutl"), ["check-engine", engine]).then(String, failure),
  ];
  for (const text of texts) {
    const [page = ""] = /[^\s(]*docs\/[\w/-]+\.md/.exec(text) ?? [];
    expect(page, text).toMatch(/^\//);
    expect(readFileSync(page, "utf8")).toMatch(/^# /);
  }
}

/** `folder` has the whole manual, and each file that it links to. */
export function expectManual(folder: string): void {
  const pages = [
    ...readdirSync(root),
    ...filesIn(join(root, "docs")).map((path) => path.slice(root.length)),
  ].filter((path) => path.endsWith(".md"));
  expect(pages).toContain("docs/operations/install.md");
  const dead = pages.flatMap((page) =>
    [...readFileSync(join(folder, page), "utf8").matchAll(/\]\((?!https?:)([^)\s#]+)/g)]
      .filter(([, link]) => !existsSync(join(folder, dirname(page), link!)))
      .map(([, link]) => `${page}: ${link}`),
  );
  expect(dead).toEqual([]);
}
