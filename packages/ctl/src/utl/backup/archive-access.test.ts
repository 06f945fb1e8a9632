import { cpSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import type { Io } from "../../cli/io.ts";
import { withWorkspace } from "./archive-access.ts";

test("a workspace removes what killed commands have left, and nothing else", async () => {
  const parent = scratchDirectory("workspaces");
  let said = "";
  const stderr = { isTerminal: false, write: (text: string) => (said += text) };
  const io = { stderr, interrupted: new AbortController().signal } as unknown as Io;
  mkdirSync(join(parent, "kvorum-replay-theirs/notes"), { recursive: true });
  await withWorkspace(io, parent, async ({ directory: running }) => {
    mkdirSync(join(running, "store1"));
    writeFileSync(join(running, "snapshot.db.part"), "plain");
    // A copy has no lock, like the directory of a killed command.
    cpSync(running, join(parent, "kvorum-replay-killed"), { recursive: true });
    await withWorkspace(io, parent, async () => {});
    expect(readdirSync(parent).sort()).toEqual([basename(running), "kvorum-replay-theirs"].sort());
  });
  expect(said).toContain("kvorum-replay-killed");
});
