import { expect, test } from "vitest";
import { kvorumctl } from "../ctl/kvorumctl-tool.ts";
import { run } from "../test-support.ts";
import { complete } from "./complete.ts";

function offered(...words: string[]): string[] {
  return complete(kvorumctl, words).candidates.map((line) => line.replace(/\t.*/, ""));
}

test("verbs, verbs of a group, flags and their values are offered", () => {
  expect(offered("co")).toEqual(["compaction", "completion"]);
  expect(offered("lease", "")).toEqual(["grant", "keep-alive", "list", "revoke", "timetolive"]);
  expect(offered("--endpoints", "get", "put", "--pr")).toEqual(["--prev-kv"]);
  expect(offered("get", "k", "--sort-by", "V")).toEqual(["VALUE", "VERSION"]);
  expect(offered("get", "k", "--sort-by=V")).toEqual(["--sort-by=VALUE", "--sort-by=VERSION"]);
  expect(offered("get", "-w", "t")).toEqual(["table"]);
  expect(offered("completion", "")).toEqual(["bash", "zsh", "fish"]);
});

test("a verb's arguments and other values may be files", () => {
  expect(complete(kvorumctl, ["snapshot", "save", ""])).toEqual({
    candidates: [],
    takesFiles: true,
  });
  expect(complete(kvorumctl, ["--cacert", ""]).takesFiles).toBe(true);
  expect(complete(kvorumctl, ["put", "--", "--pr"])).toEqual({ candidates: [], takesFiles: true });
  expect(complete(kvorumctl, ["get", "--pr"]).takesFiles).toBe(false);
});

test("a shell gets its completions in cobra's form", async () => {
  const { out } = await run(kvorumctl, ["__complete", "lease", "gr"]);
  expect(out).toBe("grant\tCreates leases\n:4\n");
  expect((await run(kvorumctl, ["__complete", "get", "k", ""])).out).toBe(":0\n");
});
