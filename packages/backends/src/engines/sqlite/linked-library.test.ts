import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

test("a library behind a link loads after a stat of a pipe", () => {
  const library = JSON.stringify(new URL("./library.ts", import.meta.url).href);
  // The first require fills Node's cache of real paths, without which its bug doesn't show.
  const script = `import { fstatSync } from "node:fs";
    import { createRequire } from "node:module";
    import { loadSqlite } from ${library};
    createRequire(${library})("lmdb");
    fstatSync(1);
    console.log(loadSqlite().name);`;
  const args = ["--input-type=module", "--eval", script];
  expect(execFileSync(process.execPath, args, { encoding: "utf8" })).toBe("Database\n");
});
