import { rmSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { DgramSocket } from "node-unix-socket";
import { describe, expect, onTestFinished, test } from "vitest";
import { Journal } from "./journal.ts";
import { journalSink } from "./open-sinks.ts";

const isLinux = process.platform === "linux";
if (!isLinux) console.log("skipped: journald is Linux's");

const line = (level: string, msg = "ü") =>
  `${JSON.stringify({ level, ts: "t", caller: "serve/a.js:1", msg })}\n`;

function socketPath(): string {
  const directory = scratchDirectory("journal");
  return join(directory, "socket");
}

/** Stands in for journald. */
function listen(path: string) {
  const socket = new DgramSocket();
  const entries: string[] = [];
  socket.on("data", (entry: Buffer) => entries.push(entry.toString()));
  socket.bind(path);
  onTestFinished(() => socket.close());
  return { socket, entries };
}

function open(path: string, format: "json" | "console" = "json") {
  const fallen: string[] = [];
  const fallback = { write: (text: string) => void fallen.push(text), close() {} };
  const sink = journalSink(new Journal(path), format, fallback);
  onTestFinished(() => sink.close());
  return { sink, fallen };
}

describe.skipIf(!isLinux)("the journal", () => {
  test.each(Object.entries({ debug: 7, info: 6, warn: 4, error: 3, fatal: 2 }))(
    "gets a line of level %s with priority %d",
    async (level, priority) => {
      const path = socketPath();
      const { entries } = listen(path);
      const text = line(level);
      open(path).sink.write(text);
      const length = `${String.fromCharCode(Buffer.byteLength(text))}${"\0".repeat(7)}`;
      const fields = "PACKAGE=serve\nSYSLOG_IDENTIFIER=kvorum\n";
      await expect
        .poll(() => entries)
        .toEqual([`PRIORITY=${priority}\nMESSAGE\n${length}${text}\n${fields}`]);
    },
  );

  test("gets the console format too", async () => {
    const path = socketPath();
    const { entries } = listen(path);
    open(path, "console").sink.write(line("warn"));
    await expect.poll(() => entries[0]).toMatch(/^PRIORITY=4\n.*t\twarn\tserve\/a.js:1\tü/s);
  });

  test("that is absent fails the start, and is named", () => {
    const path = socketPath();
    expect(() => new Journal(path)).toThrow(`can't find journal (can't connect to ${path})`);
  });

  test("loses no line that is too large, or comes while it is behind", async () => {
    const path = socketPath();
    const { entries } = listen(path);
    const { sink, fallen } = open(path);
    sink.write(line("info", "x".repeat(20_000_000)));
    expect(fallen).toHaveLength(1);
    // Nothing is read during this loop.
    for (let i = 0; i < 2_000; i++) sink.write(line("info", "x".repeat(1_000)));
    expect(fallen.length).toBeGreaterThan(1);
    await expect.poll(() => entries.length + fallen.length).toBe(2_001);
  });

  test("is found again after a restart", async () => {
    const path = socketPath();
    const { socket } = listen(path);
    const { sink, fallen } = open(path);
    socket.close();
    rmSync(path, { force: true });
    sink.write(line("info"));
    const { entries } = listen(path);
    sink.write(line("info"));
    await expect.poll(() => [fallen.length, entries.length]).toEqual([1, 1]);
  });
});
