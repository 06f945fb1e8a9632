import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { expect, it, onTestFinished, vi } from "vitest";
import { readReport } from "../report/read-report.ts";
import { renderMarkdown, renderText } from "../report/render.ts";

vi.setConfig({ testTimeout: 120_000 });

const BENCH = fileURLToPath(new URL("../../bin/kvorum-bench.js", import.meta.url));
const FAULTY = fileURLToPath(new URL("../../testdata/faulty-engine.mjs", import.meta.url));
const SLOW = fileURLToPath(new URL("../../testdata/slow-engine.mjs", import.meta.url));

/** Starts the bench in a process group of its own, as a shell does. */
function start(...args: string[]) {
  const cwd = scratchDirectory("engines");
  const scratch = join(cwd, "scratch");
  mkdirSync(scratch);
  const env = { ...process.env, TMPDIR: scratch };
  const child = spawnProgram(process.execPath, [BENCH, ...args], { cwd, env, detached: true });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
  const ended = once(child, "close").then(([code]) => ({ code, output }));
  onTestFinished(async () => {
    child.kill("SIGHUP");
    await ended;
  });
  return {
    ended,
    pid: child.pid!,
    pathOf: (name: string) => join(cwd, name),
    scratchFiles: () => readdirSync(scratch, { recursive: true, encoding: "utf8" }),
  };
}

it("compares engines, and leaves out the one with a wrong result", async () => {
  const engines = `${FAULTY},lmdb,${SLOW}?commit=2`;
  const run = start("engines", "--engines", engines, "--keys", "20", "--rounds", "2");
  const { code, output } = await run.ended;
  expect(code).toBe(1);
  expect(output).toContain("faulty: commit-many failed: get returned nothing");
  expect(output).toContain("20 records of 256 bytes, entropy 1; 2 rounds");
  expect(output).toMatch(/interval of its ratio to lmdb/);
  expect(output).toMatch(/kvorumutl\scheck-engine/);
  expect(output).toMatch(/lmdb: get-cold left out: /);
  expect(run.scratchFiles()).toEqual([]);

  const report = readReport(run.pathOf("bench-engines.json"));
  const ratesOf = (name: string) =>
    report.runs
      .filter(({ target, workload }) => target.includes(name) && workload === "commit-many")
      .map(({ result }) => result.ratePerSecond);
  expect(ratesOf("faulty")).toEqual([]);
  expect(ratesOf("lmdb")).toHaveLength(2);
  // The engine takes 2 ms for each record, so no machine can make it faster than this.
  expect(ratesOf("slow").map((rate) => rate < 500)).toEqual([true, true]);
  expect(output).toContain(renderText(report, undefined));
  for (const text of [
    readFileSync(run.pathOf("bench-engines.html"), "utf8"),
    renderMarkdown([report]),
  ]) {
    expect(text).toContain("reads beside commits, gets/s");
    expect(text).toContain("kvorumutl check-engine");
    expect(text).toContain("?reader=library");
    expect(text).toMatch(/cold reads, gets\/s.*not measured.*steady state, overwrites\/s/s);
  }
});

it("reports an engine that throws, crashes or hangs, without its secret settings", async () => {
  const url = "url=postgres://app:made-up-word@db/kv";
  const faults = ["throws", "throws-later", "crashes", "hangs"];
  const engines = faults.map((fault) => `${FAULTY}?write=${fault}&${url}`).join(",");
  const run = start("engines", "--engines", engines);
  const { code, output } = await run.ended;
  expect(code).toBe(1);
  const { failures, runs } = readReport(run.pathOf("bench-engines.json"));
  expect(runs).toEqual([]);
  expect(failures.map(({ reason }) => reason)).toEqual([
    expect.stringMatching(/no connection to .*faulty-engine\.mjs:\d+/s),
    expect.stringMatching(/no connection to .*faulty-engine\.mjs:\d+/s),
    "its process was ended by SIGKILL",
    expect.stringContaining("may never settle"),
  ]);
  const files = ["json", "html"].map((end) => readFileSync(run.pathOf(`bench-engines.${end}`)));
  expect([output, ...files].join()).not.toContain("made-up-word");
});

it.each([
  ["engines", "SIGINT", "group"],
  ["engines", "SIGHUP", "process"],
])("%s leaves no files after %s to its %s", async (command, signal, receiver) => {
  const run = start(command, "--engines", `${FAULTY}?write=waits`);
  await vi.waitFor(() => expect(run.scratchFiles().join()).toContain("waiting"), 60_000);
  process.kill(receiver === "group" ? -run.pid : run.pid, signal);
  // This also waits for the engine's process, which holds the same pipes.
  const { code, output } = await run.ended;
  expect(code).not.toBe(0);
  expect(output).not.toContain("commit-many failed");
  expect(run.scratchFiles()).toEqual([]);
});
