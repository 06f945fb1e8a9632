import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createPrng, messageOf } from "@kvorum/base";
import type { ConformanceContext } from "../../context.ts";
import { requireDataInDirectory } from "../directory.ts";
import { FILE_SYSTEMS } from "../disk/loop-disk.ts";
import { PowerDisk } from "../disk/power-disk.ts";
import { requireMounts } from "../full-disk.ts";
import { CrashingStore } from "./crashing-store.ts";
import { BALLAST, USUAL } from "./kills.ts";
import type { Commits, Step } from "./round.ts";

const ONE_PUT: Commits = { puts: 1, valueBytes: 8 };
const LARGE: Commits = { ...USUAL, puts: 12_000, valueBytes: 1_000, deletes: false };

/**
 * The power is cut as soon as the last step is done. Each kind of commit needs its own cut, because
 * the sync of a later commit would hide a missing one.
 */
const CUT_AFTER: readonly (readonly [what: string, steps: readonly Step[]])[] = [
  ["a store's first commit", [BALLAST]],
  ["a commit of one small put", [ONE_PUT, ONE_PUT]],
  ["a commit that only deletes", [USUAL, { puts: 0, valueBytes: 0, deletes: true }]],
  ["a commit that only overwrites", [USUAL, { puts: 0, valueBytes: 0, setsIndex: true }]],
  ["a series of commits", [{ ...USUAL, times: 23 }]],
  ["a commit of 12 MB", [LARGE]],
  ["a defragmentation", [USUAL, "defragment"]],
  ["a commit that follows a defragmentation", [USUAL, "defragment", USUAL]],
  ["commits beside a defragmentation", ["keep defragmenting", { ...USUAL, times: 7 }]],
  ["a commit while a view is open", ["keep a view", USUAL]],
  ["a commit to a reopened store", [USUAL, "reopen", USUAL]],
  ["a close", [USUAL, "close"]],
];

/** The power is cut while the last step runs, and some of its pages may have reached the disk. */
const CUT_DURING: typeof CUT_AFTER = [
  ["a commit", [{ ...BALLAST, deletes: true, setsIndex: true }]],
  ["a defragmentation", [USUAL, "defragment"]],
];
const CUTS_DURING_EACH = 2;

export function testPowerLoss(context: ConformanceContext): void {
  context.testSlow(
    "a power cut loses no commit that was acknowledged",
    async (engine, directory) => {
      context.skipUnlessPersistent(engine);
      context.loadable();
      requireMounts(context);
      await requireDataInDirectory(context, engine, directory);
      const powerDisk = `${directory}-disk`;
      const disk = makeDisk(context, powerDisk);
      /**
       * Runs an operation on the disk. If it fails, the engine is not to blame, so the check skips.
       */
      const onDisk = (work: () => void): void => {
        try {
          work();
        } catch (error) {
          context.cannotCheck(`the power disk failed: ${messageOf(error).trim()}`);
        }
      };
      try {
        const prng = createPrng(context.seed);
        const store = new CrashingStore(context, join(powerDisk, "store"));
        for (const [what, steps] of CUT_AFTER) {
          await store.crash(`a power cut right after ${what}`, steps, { powerDisk });
          onDisk(() => disk.restorePower());
        }
        for (const [what, steps] of CUT_DURING) {
          const cost = (await store.crash(`a kill right after ${what}`, steps))!;
          for (let i = 0; i < CUTS_DURING_EACH; i++) {
            const progress = { fraction: prng.float(), of: cost };
            await store.crash(`a power cut during ${what}`, steps, { progress });
            onDisk(() => disk.cutPower(prng));
          }
        }
        await store.verify();
      } finally {
        disk.remove();
      }
    },
  );
}

/**
 * Makes a `PowerDisk` with the first file system on which a test cut really loses unsynced data.
 */
function makeDisk(context: ConformanceContext, directory: string): PowerDisk {
  const reasons: string[] = [];
  for (const fileSystem of FILE_SYSTEMS) {
    let disk: PowerDisk | undefined;
    try {
      disk = new PowerDisk(directory, fileSystem);
      const canary = join(directory, "canary");
      writeFileSync(canary, "not synced");
      disk.cutPower();
      if (!existsSync(canary) || readFileSync(canary, "utf8") !== "not synced") return disk;
      reasons.push(`${fileSystem}: a cut loses nothing`);
    } catch (error) {
      reasons.push(`${fileSystem}: ${messageOf(error).trim().split("\n").at(-1)}`);
    }
    disk?.remove();
  }
  return context.cannotCheck(`this needs a loop device and mkfs (${reasons.join("; ")})`);
}
