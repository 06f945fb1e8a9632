import { mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { scratchDirectory } from "../../testing/scratch.ts";
import { nodeFileSystem as fs } from "../file-system.ts";
import { pinDirectory } from "../pin-directory.ts";
import { heldDirectories } from "./blocking-calls.ts";

/** A held directory, over which a volume is mounted right after each check has passed. */
function heldDirectory() {
  const root = scratchDirectory("held");
  const [own, volume, path] = [join(root, "own"), join(root, "volume"), join(root, "path")];
  for (const directory of [own, volume]) {
    mkdirSync(directory);
    writeFileSync(join(directory, "a"), "old");
  }
  symlinkSync(own, path);
  const pinned = pinDirectory(path);
  const state = { isClosed: false };
  const hold = heldDirectories.hold(path, {
    ...pinned,
    async seemsAtItsPath() {
      rmSync(path);
      symlinkSync(volume, path);
      return true;
    },
    close() {
      state.isClosed = true;
      pinned.close();
    },
  });
  return { own, volume, path, state, [Symbol.dispose]: () => hold[Symbol.dispose]() };
}

const contentOf = (directory: string) =>
  readdirSync(directory, { withFileTypes: true }).map((entry) =>
    entry.isFile() ? `${entry.name}=${readFileSync(join(directory, entry.name))}` : entry.name,
  );

describe.skipIf(process.platform !== "linux")("with Linux's paths to open files", () => {
  test.each<[string, (at: (name: string) => string) => Promise<void>, string[]]>([
    ["writeFile", (at) => fs.writeFile(at("a"), Buffer.from("new")), ["a=new"]],
    ["open", async (at) => (await fs.open(at("b"), "create")).close(), ["a=old", "b="]],
    ["rename", (at) => fs.rename(at("a"), at("b")), ["b=old"]],
    ["remove", (at) => fs.remove(at("a")), []],
    ["link", (at) => fs.link!(at("a"), at("b")), ["a=old", "b=old"]],
    ["symlink", (at) => fs.symlink!("a", at("b")), ["a=old", "b"]],
    ["makeDirectory", (at) => fs.makeDirectory(at("b/c")), ["a=old", "b"]],
  ])("%s spares a volume that is mounted right after its check", async (_name, call, content) => {
    using held = heldDirectory();
    await call((name) => join(held.path, name));
    expect(contentOf(held.volume)).toEqual(["a=old"]);
    expect(contentOf(held.own)).toEqual(content);
  });

  test("an error names the paths that the caller gave", async () => {
    using held = heldDirectory();
    const [path, dest] = [join(held.path, "missing"), join(held.path, "b")];
    const error = await fs.rename(path, dest).catch((error) => error);
    expect(error).toMatchObject({ code: "ENOENT", path, dest });
    expect(error.message).toContain(`'${path}' -> '${dest}'`);
    expect(error.stack).not.toContain("/proc/");
  });

  test("a directory stays open for a call in flight, or its number could be reused", async () => {
    const held = heldDirectory();
    await heldDirectories.within([held.path], async () => {
      held[Symbol.dispose]();
      expect(held.state.isClosed).toBe(false);
    });
    expect(held.state.isClosed).toBe(true);
  });
});
