import { cpSync, existsSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeAll, describe, expect, test } from "vitest";
import {
  expectBuildNamed,
  expectManual,
  expectPagesNamed,
  expectSourceLines,
  identify,
} from "./expect-identity.ts";
import {
  expectCommandsAndModules,
  INSTALL_MAX_MS,
  install,
  root,
  run,
} from "./installed-package.ts";

describe("the packed package", () => {
  let folder: string;
  beforeAll(async () => {
    const place = scratchDirectory("packed");
    const packed = await run(root, "npm", ["pack", "--pack-destination", place, "--silent"]);
    folder = await install(join(place, packed.trim().split("\n").at(-1)!));
  }, INSTALL_MAX_MS);

  test("has the commands and the modules", async () => {
    await expectCommandsAndModules(folder);
  });

  const bin = () => join(folder, "node_modules", ".bin");
  test("names its version and commit", () => expectBuildNamed(bin(), identify()));
  test("names source lines in its log and in a crash", () => expectSourceLines(bin()));

  test("has the manual, and names its pages by their paths", async () => {
    expectManual(join(folder, "node_modules", "kvorum"));
    await expectPagesNamed(bin());
  });

  async function kvorumWithout(part: string, ...args: string[]): Promise<string> {
    const paths = [join(folder, "node_modules", part)].filter(existsSync);
    for (const path of paths) renameSync(path, `${path}-away`);
    try {
      return await run(folder, "node_modules/.bin/kvorum", args);
    } finally {
      for (const path of paths) renameSync(`${path}-away`, path);
    }
  }

  test("does without the optional build of its checksums", async () => {
    expect(await kvorumWithout("crc32-sse42", "--version")).toContain("Version");
  });

  test.each([
    ["@koromix", "the library koffi"],
    ["kvorum/dist/commands", "kvorum/dist/commands/"],
  ])("says in one line that %s is missing", async (part, name) => {
    expect(existsSync(join(folder, "node_modules", part))).toBe(true);
    await expect(kvorumWithout(part, "--version")).rejects.toMatchObject({
      stderr: expect.stringMatching(new RegExp(`^the package .*${name}.*npm install .*\\n$`)),
    });
  });

  test("brings no sources, no tests and no package of the workspace", () => {
    const files = readdirSync(join(folder, "node_modules", "kvorum"), {
      recursive: true,
      encoding: "utf8",
    });
    expect(
      files.filter((file) => /\.test\.|(?<!\.d)\.ts$|\.map$|\.html$/.test(file)).sort(),
    ).toEqual(["dist/ui/index.html", "examples/map-engine.ts"]);
    expect(readdirSync(join(folder, "node_modules"))).not.toContain("@kvorum");
  });

  test.each(["node16", "nodenext", "bundler"])(
    "has types for strict programs: %s",
    async (kind) => {
      cpSync(join(root, "tests", "package", "types.ts.txt"), join(folder, "types.ts"));
      const modules = kind === "bundler" ? "esnext" : kind;
      const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
      const types = ["--types", "node", "--typeRoots", join(root, "node_modules", "@types")];
      const strict = ["--strict", "--exactOptionalPropertyTypes", "--skipLibCheck", "false"];
      const resolution = ["--module", modules, "--moduleResolution", kind, "--target", "es2022"];
      const options = ["--ignoreConfig", "--noEmit", ...types, ...strict, ...resolution];
      await run(folder, process.execPath, [tsc, ...options, "types.ts"]);
    },
  );
});
