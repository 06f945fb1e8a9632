import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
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

test.runIf(isRoot).for([
  ["file", (path: string) => fs.writeFileSync(path, "")],
  ["directory", (path: string) => fs.mkdirSync(path)],
] as const)("a new %s may have the inode number of a deleted file", async ([, make], { skip }) => {
  const top = fs.mkdtempSync(join(tmpdir(), "kvorum-new-files-"));
  onTestFinished(() => fs.rmSync(top, { recursive: true }));
  const owner = { uid: 4321, gid: 4321 };
  fs.chownSync(top, owner.uid, owner.gid);
  const paths = Array.from({ length: 50 }, (_, i) => join(top, String(i)));
  const kept = join(top, "kept");
  for (const path of [...paths, kept]) fs.writeFileSync(path, "");
  const oldInodes = paths.map((path) => fs.statSync(path).ino);
  const newFiles = new NewFiles(owner, [top]);

  // File times advance with the kernel's tick.
  await sleep(30);
  for (const path of paths) fs.rmSync(path);
  for (const path of paths) make(path);
  fs.appendFileSync(kept, "written, but not new");
  newFiles.handOver();

  const made = paths.map((path) => fs.statSync(path));
  if (!made.some(({ ino }) => oldInodes.includes(ino))) {
    console.log("skipped: the file system reused no inode number");
    skip();
  }
  expect(new Set(made.map(({ uid }) => uid))).toEqual(new Set([owner.uid]));
  expect(fs.statSync(kept).uid).toBe(0);
});
