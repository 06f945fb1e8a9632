import { writeFileSync } from "node:fs";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Work } from "../commit/messages.ts";
import { copyFile, dataFile } from "../data-file.ts";
import { openEnvironment } from "../environment.ts";
import { LMDB_COPY_STEP_BYTES, LMDB_COPY_URGENT_BYTES } from "../limits.ts";
import { type DefragmentHost, defragment } from "./defragment.ts";

test("a defragmentation rests after each step, unless commits have made it large", async () => {
  const directory = scratchDirectory("rests");
  const environment = openEnvironment(dataFile(directory, 1));
  const after = vi.spyOn(nodeClock, "after");
  onTestFinished(async () => {
    after.mockRestore();
    await environment.root.close();
  });
  const steps = [LMDB_COPY_STEP_BYTES, LMDB_COPY_URGENT_BYTES + 1, LMDB_COPY_STEP_BYTES, 1];
  const restsBefore: number[] = [];
  let bytes = 0;
  const ask = async ({ kind }: Work) => {
    if (kind === "beginCopy") writeFileSync(copyFile(directory), "");
    if (kind !== "copyStep") return {};
    restsBefore.push(after.mock.calls.length);
    bytes += steps.shift()!;
    return { copied: { bytes, pagesBytes: bytes, isComplete: steps.length === 0 } };
  };
  const maySkipPauses = () => false;
  const host = {
    maySkipPauses,
    directory,
    environment,
    commits: { ask },
    check() {},
    async pause() {},
  };
  const copy = await defragment(host as unknown as DefragmentHost, () => {});
  await copy.root.close();
  expect(restsBefore).toEqual([0, 1, 1, 2]);
});
