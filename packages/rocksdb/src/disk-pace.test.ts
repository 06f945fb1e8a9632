import * as fs from "node:fs";
import { basename, join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { DiskPace, HELD_BYTES_MIN, SYNC_STEP_BYTES } from "./disk-pace.ts";
import { isLinux, openFilesIn, PATIENCE, pathOf, spyOnHandles } from "./format/test-files.ts";

describe.skipIf(!isLinux)("the pace of the disk", () => {
  let directory: string;
  let pace: DiskPace;
  let synced: string[];
  const syncs = spyOnHandles("datasync");

  function grow(name: string, steps: number): void {
    fs.appendFileSync(join(directory, name), Buffer.alloc(steps * SYNC_STEP_BYTES));
  }
  const expectSynced = (...names: string[]) =>
    vi.waitFor(() => expect(synced).toEqual(names), PATIENCE);

  beforeEach(() => {
    directory = fs.realpathSync(scratchDirectory("pace"));
    synced = [];
    syncs().mockImplementation(async function (this: { fd: number }) {
      synced.push(basename(pathOf(this.fd)));
    });
  });
  afterEach(async () => {
    await pace.close();
  });

  test("tables and files of values are synced whenever they have grown by a step", async () => {
    pace = new DiskPace(directory);
    grow("1.log", 2);
    grow("2.blob", 1);
    await expectSynced("2.blob");
    grow("2.blob", 0.5);
    grow("3.sst", 1);
    await expectSynced("2.blob", "3.sst");
    grow("2.blob", 0.5);
    await expectSynced("2.blob", "3.sst", "2.blob");
  });

  test("files that were there before are synced only if they grow", async () => {
    grow("1.blob", 1);
    grow("2.blob", 1);
    pace = new DiskPace(directory);
    grow("2.blob", 1);
    await expectSynced("2.blob");
  });

  test("large files are held, old and new, until it is closed", async () => {
    grow("1.blob", HELD_BYTES_MIN / SYNC_STEP_BYTES);
    grow("2.blob", 1);
    pace = new DiskPace(directory);
    grow("3.blob", HELD_BYTES_MIN / SYNC_STEP_BYTES);
    await expectSynced("3.blob");
    await vi.waitFor(() => expect(openFilesIn(directory)).toEqual(["1.blob", "3.blob"]), PATIENCE);
    await pace.close();
    expect(openFilesIn(directory)).toEqual([]);
  });

  test("syncing goes on after a missing file and a failed sync", async () => {
    pace = new DiskPace(directory);
    syncs().mockRejectedValueOnce(new Error("EIO"));
    grow("1.blob", 1);
    fs.rmSync(join(directory, "1.blob"));
    grow("2.blob", 1);
    grow("3.blob", 1);
    await expectSynced("3.blob");
  });

  test("a directory that can't be watched is named in a warning", () => {
    const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    pace = new DiskPace(join(directory, "missing"));
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringMatching(/missing can't be watched/));
    warn.mockRestore();
  });
});
