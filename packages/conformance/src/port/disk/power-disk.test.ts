import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { LoopDisk } from "./loop-disk.ts";
import { openPowerSwitch } from "./power-disk.ts";

function scratch(): string {
  const directory = scratchDirectory("switch");
  return directory;
}

test("a file that is already there is not formatted", () => {
  const directory = join(scratch(), "disk");
  writeFileSync(`${directory}.image`, "mine");
  expect(() => new LoopDisk(directory, "ext4")).toThrow("EEXIST");
  expect(readFileSync(`${directory}.image`, "utf8")).toBe("mine");
});

test("only the disk of that very directory gets a power switch", ({ skip }) => {
  const outer = join(scratch(), "disk");
  let disk: LoopDisk;
  try {
    disk = new LoopDisk(outer, "ext4");
  } catch (error) {
    console.log(`skipped: the power switch, for want of root or of a loop device: ${error}`);
    return skip();
  }
  try {
    // Everything here is on the test's own disk, so a wrong result could harm nothing else.
    const plain = join(outer, "plain");
    mkdirSync(plain);
    writeFileSync(`${plain}.image`, "");
    expect(() => openPowerSwitch(plain)).toThrow("is not a disk that the kit made");
    openPowerSwitch(outer)();
    expect(() => writeFileSync(join(outer, "late"), "", { flush: true })).toThrow();
  } finally {
    disk.remove();
  }
});
