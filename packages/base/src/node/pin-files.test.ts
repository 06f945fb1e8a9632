import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { PinnedFiles, PinRequest } from "../fs/file-system.js";
import { nodeFileSystem } from "./file-system.js";
import { pinFiles } from "./pin-files.js";

const isExt4 = process.platform === "linux" && fs.statfsSync(tmpdir()).type === 0xef53;
if (!isExt4) console.log("skipped: pinned files: the temporary directory is not on ext4");

let directory: string;
const at = (name: string) => join(directory, name);

/** Its size names it in the results; a larger one is newer. */
function make(name: string, sizeBytes: number): void {
  fs.writeFileSync(at(name), Buffer.alloc(sizeBytes));
  fs.utimesSync(at(name), sizeBytes, sizeBytes);
}

function pin(request: Partial<PinRequest> = {}, system = nodeFileSystem): PinnedFiles {
  return pinFiles(system, {
    directory,
    includes: () => true,
    bytesMin: 10,
    filesMax: 9,
    ...request,
  })!;
}

async function sizesOfRemoved(pinned: PinnedFiles): Promise<number[]> {
  const sizes: number[] = [];
  for (const file of await pinned.takeRemoved()) {
    sizes.push(await file.sizeBytes());
    await file.truncate(0);
    await file.close();
  }
  return sizes;
}

function openFiles(): string[] {
  const links = fs.readdirSync("/proc/self/fd").map((name) => `/proc/self/fd/${name}`);
  const paths = links.filter((link) => fs.existsSync(link)).map((link) => fs.readlinkSync(link));
  return paths.filter((path) => path.startsWith(directory));
}

describe.skipIf(!isExt4)("pinned files", () => {
  beforeEach(() => {
    directory = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "kvorum-pins-")));
    fs.mkdirSync(at("below"));
  });
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  test("large ones that were removed are handed over once, and all pins end", async () => {
    for (const [i, name] of ["small", "gone", "below/gone", "kept", "other"].entries())
      make(name, 9 + i);
    fs.linkSync(at("gone"), at("below/same"));
    const pinned = pin({ includes: (path) => path !== at("other") });
    for (const name of ["small", "gone", "below", "other"])
      fs.rmSync(at(name), { recursive: true });
    expect(await sizesOfRemoved(pinned)).toEqual([11, 10]);
    expect(await sizesOfRemoved(pinned)).toEqual([]);
    expect(openFiles()).toEqual([]);
  });

  test("of too many the newest are pinned", async () => {
    for (const size of [10, 11, 12]) make(`below/${size}`, size);
    const pinned = pin({ filesMax: 2 });
    fs.rmSync(at("below"), { recursive: true });
    expect(await sizesOfRemoved(pinned)).toEqual([12, 11]);
  });

  test("one that has another name, is still open or lies behind a link is left alone", async () => {
    for (const name of ["below/linked", "below/open", "target"]) make(name, 10);
    fs.linkSync(at("below/linked"), at("copy"));
    fs.symlinkSync(at("target"), at("below/link"));
    const reader = fs.openSync(at("below/open"), "r");
    onTestFinished(() => fs.closeSync(reader));
    const pinned = pin({ directory: at("below") });
    for (const name of ["below", "target"]) fs.rmSync(at(name), { recursive: true });
    expect(await sizesOfRemoved(pinned)).toEqual([]);
  });

  test("none is handed over unless its removal is durable", async () => {
    make("gone", 10);
    const syncDirectory = vi.fn().mockRejectedValue(new Error("EIO"));
    const pinned = pin({}, { ...nodeFileSystem, syncDirectory });
    fs.rmSync(at("gone"));
    await expect(pinned.takeRemoved()).rejects.toThrow("EIO");
    expect(openFiles()).toEqual([]);
  });
});
