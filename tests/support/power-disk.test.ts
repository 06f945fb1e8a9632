import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createPrng } from "@kvorum/base";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import type { FileSystemName } from "./loop-disk.ts";
import { PowerDisk, powerFileSystems } from "./power-disk.ts";

const CUTS = 8;

const fileSystems = powerFileSystems();

test.runIf(fileSystems.length > 0)("a cut keeps what was synced, and loses much else", () => {
  for (const name of fileSystems) expect(lostIn(name), name).toBeGreaterThanOrEqual(CUTS / 2);
});

/** @returns how many of the cuts lost a file that was not synced */
function lostIn(fileSystem: FileSystemName): number {
  const directory = scratchDirectory("power");
  const disk = new PowerDisk(directory, fileSystem);
  const prng = createPrng(1);
  const textOf = (path: string) => (existsSync(path) ? readFileSync(path, "utf8") : "");
  let lost = 0;
  try {
    for (let cut = 0; cut < CUTS; cut++) {
      const [synced, cached] = [join(directory, `s${cut}`), join(directory, `c${cut}`)];
      writeFileSync(synced, "synced", { flush: true });
      writeFileSync(cached, "cached");
      disk.cutPower(prng);
      expect(textOf(synced)).toBe("synced");
      if (textOf(cached) !== "cached") lost++;
    }
  } finally {
    disk.remove();
  }
  return lost;
}
