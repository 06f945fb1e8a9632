import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { NewFiles } from "./new-files.js";

const isRoot = process.getuid?.() === 0;
if (!isRoot) console.log("skipped: only root can give files away");

test.runIf(isRoot)("only new files change their owner, and none behind a link", () => {
  const top = fs.mkdtempSync(join(tmpdir(), "kvorum-new-files-"));
  onTestFinished(() => fs.rmSync(top, { recursive: true }));
  const at = (path: string) => join(top, path);
  const owner = { uid: 4321, gid: 4321 };
  for (const name of ["member", "disk", "outside"]) fs.mkdirSync(at(name));
  for (const name of ["member", "disk"]) fs.chownSync(at(name), owner.uid, owner.gid);
  fs.writeFileSync(at("member/old"), "");
  fs.symlinkSync(at("disk"), at("member/wal"));
  fs.symlinkSync(at("outside"), at("member/snap"));
  const directories = ["member", "member/wal", "member/snap", "member/later", "new/deep"];
  const newFiles = new NewFiles(owner, directories.map(at));

  for (const name of ["member/db", "new/deep"]) fs.mkdirSync(at(name), { recursive: true });
  const made = ["member/db/data", "disk/segment", "new/deep/file"];
  for (const name of [...made, "outside/a", "outside/b"]) fs.writeFileSync(at(name), "");
  fs.renameSync(at("member/old"), at("member/db/moved"));
  fs.linkSync(at("outside/a"), at("member/hard"));
  fs.symlinkSync(at("outside/b"), at("member/soft"));
  fs.symlinkSync(at("outside"), at("member/later"));
  newFiles.handOver();

  const uidsOf = (names: string[]) => new Set(names.map((name) => fs.statSync(at(name)).uid));
  expect(uidsOf([...made, "member/db", "new", "new/deep"])).toEqual(new Set([owner.uid]));
  expect(uidsOf(["member/db/moved", "outside", "outside/a", "outside/b"])).toEqual(new Set([0]));
});
