import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { surveyMember } from "./member-files.ts";

const isRoot = process.getuid?.() === 0;
if (!isRoot) console.log("skipped: only root can give files away");

/** A member of user 4321 in `home/`, beside files of root and of another user. */
function layOut() {
  const top = fs.realpathSync(scratchDirectory("member-files"));
  const at = (path: string) => join(top, path);
  const member = ["engine.json", "db/deep/table", "snap/db"].map((n) => `home/data/member/${n}`);
  for (const file of [...member, "home/wal/0.wal", "home/disk/file", "root/file", "other/file"]) {
    fs.mkdirSync(dirname(at(file)), { recursive: true });
    fs.writeFileSync(at(file), "");
  }
  for (const name of fs.readdirSync(top, { recursive: true, encoding: "utf8" })) {
    const id = name.startsWith("home") ? 4321 : name.startsWith("other") ? 5000 : 0;
    fs.chownSync(at(name), id, id);
  }
  const link = (path: string, target: string, make = fs.symlinkSync as typeof fs.linkSync) => {
    fs.rmSync(at(path), { recursive: true, force: true });
    make(target.startsWith(".") ? target : at(target), at(path));
  };
  const survey = () => surveyMember({ dataDir: at("home/data"), walDir: at("home/wal") });
  return { at, link, survey };
}

test.runIf(isRoot).for([
  ["home/data", "root", "leading"],
  ["home/data/member", "other", "leading"],
  ["home/data/member/engine.json", "root/file", "leading"],
  ["home/data/member/engine.json.tmp", "root/missing", "inside"],
  ["home/data/member/lock", "other/file", "inside"],
  ["home/data/member/snap", "root", "inside"],
  ["home/data/member/db/deep/table", "../../../../../root/file", "inside"],
  ["home/data/member/db/LOG", "./created-later/../../../../../root/file", "inside"],
  ["home/wal", "root", "leading"],
  ["home/wal/0.tmp", "root/file", "inside"],
  ["home/data/member/notes", "root/file", "inside"],
] as const)("the link %s to %s is unsafe", ([path, target, kind]) => {
  const { at, link, survey } = layOut();
  link(path, target);
  const { unsafeLinks } = survey();
  expect(unsafeLinks[kind]).toEqual([expect.stringContaining(`${at(path)} is a link`)]);
});

test.runIf(isRoot)("links into the owner's files are safe, and are searched for others", () => {
  const { at, link, survey } = layOut();
  link("home/data/member/snap", "home/disk");
  link("home/disk/up", "home/disk");
  link("home/disk/loop", "home/disk/loop");
  link("home/disk/copy", "home/disk/file", fs.linkSync);
  const unsafeLinks = { leading: [], inside: [] };
  expect(survey()).toMatchObject({ owner: { uid: 4321 }, unwritable: [], unsafeLinks });

  link("home/disk/0.snap", "root/file", fs.linkSync);
  const inside = [`${at("home/disk/0.snap")} is a hard link to a file that is not user 4321's`];
  expect(survey()).toMatchObject({ unwritable: [], unsafeLinks: { inside } });
});

test.runIf(isRoot)("root's own link is trusted, but not the user's link that it leads to", () => {
  const { at, link } = layOut();
  link("root/state", "home/data");
  const survey = () => surveyMember({ dataDir: at("root/state") }).unsafeLinks.leading;
  expect(survey()).toEqual([]);
  link("home/data", "root");
  expect(survey()).toEqual([expect.stringContaining(`${at("home/data")} is a link`)]);
});
