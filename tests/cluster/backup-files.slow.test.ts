import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { test } from "vitest";
import { destroyAndRestore } from "../support/backup-drill.ts";

test("a destroyed cluster is restored from files", { timeout: 600_000 }, async () => {
  const directory = join(scratchDirectory("backup"), "archive");
  await destroyAndRestore(`file://${directory}`, [], (isDown) => {
    if (isDown) {
      renameSync(directory, `${directory}.away`);
      writeFileSync(directory, "");
    } else {
      rmSync(directory);
      renameSync(`${directory}.away`, directory);
    }
  });
});
