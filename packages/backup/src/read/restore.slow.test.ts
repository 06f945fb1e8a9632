import { describe, expect, test, vi } from "vitest";
import { importKey } from "../format/key.ts";
import { parseName } from "../format/names.ts";
import { startedSite, TestCluster, TestSite, ToyStore } from "../testing/cluster.ts";
import { FaultyTarget } from "../testing/faulty-target.ts";
import { listArchive, readCatalog, summarize } from "./catalog.ts";

/** Three bases, with puts and users between them. */
async function filledSite(site = new TestSite()) {
  const { cluster, leader } = await startedSite(site);
  for (const release of ["2", "3", "3"]) {
    await cluster.load(3);
    cluster.propose("user");
    await site.run(1);
    leader.rules.release = release;
    await site.run(1);
  }
  await leader.archiver.stop();
  return { site, cluster };
}

describe("a restore", () => {
  test("to each revision gives the moment at which it was written", async () => {
    const { site, cluster } = await filledSite();
    for (let revision = 2; revision <= cluster.revision; revision++) {
      const { replica, timeMs } = await site.restore({ kind: "revision", revision });
      expect([replica.entries, timeMs]).toEqual([cluster.logAt(revision), cluster.times[revision]]);
    }
    const beyond = site.restore({ kind: "revision", revision: 29 });
    await expect(beyond).rejects.toThrow(/29 is beyond the backup.*--to-revision 28/);
  });

  test("to a time has what was there by then, including users", async () => {
    const { site, cluster } = await startedSite();
    const states = [];
    for (const kind of ["put", "user", "user", "put", "put", "user", "put"]) {
      cluster.propose(kind);
      await site.run(1);
      states.push({ timeMs: site.clock.wallMs() + 500, entries: [...cluster.log] });
      await site.run(1);
    }
    const last = states.pop()!;
    for (const { timeMs, entries } of states) {
      expect((await site.restore({ kind: "time", timeMs })).replica.entries).toEqual(entries);
    }
    const after = site.restore({ kind: "time", timeMs: last.timeMs });
    await expect(after).rejects.toThrow(/has nothing between .*--to-revision 5/);
    await expect(site.restore({ kind: "time", timeMs: 0 })).rejects.toThrow("is before the backup");
  });

  test("to a time refuses to guess among revisions without a time", async () => {
    const { site, cluster } = await startedSite();
    await cluster.load(2);
    const timeMs = site.clock.wallMs() + 1_500;
    cluster.elect(undefined);
    await cluster.load(3);
    cluster.times.fill(undefined, 8);
    cluster.elect(cluster.start());
    await cluster.load(2);
    await expect(site.restore({ kind: "time", timeMs })).rejects.toThrow(
      "revisions 8 to 16 have no known time",
    );
    expect((await site.restore({ kind: "revision", revision: 9 })).timeMs).toBeUndefined();
  });

  test("fails if replay gives another revision than the cluster had", async () => {
    const { site } = await filledSite();
    const apply = vi.spyOn(ToyStore.prototype, "apply").mockImplementationOnce(function (
      this: ToyStore,
    ) {
      this.entries.push("refused");
      return undefined;
    });
    const failure = await site.restore().catch((error) => error);
    apply.mockRestore();
    expect(failure).toMatchObject({ code: "DIVERGED", restorableRevision: 19 });
  });

  test.each([
    ["1.2.3 (commit 1a2b3c4)", "1.2.3 (commit 1a2b3c4)"],
    ["0.1.0", "0.1.0 (commit 06e4540)"],
  ])("that diverges from a base of %s names a commit to restore with", async (release, named) => {
    const { site, cluster, leader } = await startedSite();
    leader.rules.release = release;
    await cluster.load(5);
    await cluster.load(5);
    await leader.archiver.stop();
    const apply = vi.spyOn(ToyStore.prototype, "apply").mockReturnValueOnce(undefined);
    const failure = await site.restore().catch((error) => error);
    apply.mockRestore();
    expect(failure.message).toContain(`restore with Kvorum ${named}, which wrote the base`);
  });

  test("and a take-over read few objects of a long log", async () => {
    // A listing takes in a whole folder, which has 10,000 indexes. The last segments begin a new one.
    const site = new TestSite();
    const cluster = new TestCluster(site, Array(9_550).fill(""));
    const leader = cluster.elect(cluster.start());
    await cluster.load(155);
    leader.rules.release = "2";
    await cluster.load(5);
    const list = site.target.list.bind(site.target);
    let listed = 0;
    vi.spyOn(site.target, "list").mockImplementation(async function* (options) {
      for await (const object of list(options)) {
        listed++;
        yield object;
      }
    });
    const read = vi.spyOn(site.target, "read");
    await site.restore({ kind: "revision", revision: cluster.revision - 1 });
    await summarize(site.archive, (await readCatalog(site.archive)).windows[0]!);
    const next = cluster.elect(cluster.start());
    next.rules.release = "2";
    await site.run(1);
    expect(listed).toBeLessThan(site.names(/log/).length);
    expect(read.mock.calls.length).toBeLessThan(20);
  });
});

describe.each(["plain", "encrypted"])("each object of a %s archive", (kind) => {
  const damages: Record<string, (objects: Map<string, Uint8Array>, name: string) => void> = {
    missing: (objects, name) => objects.delete(name),
    altered: (objects, name) => objects.set(name, Buffer.from(objects.get(name)!).fill(7, 90, 92)),
    replaced: (objects, name) => objects.set(name, [...objects].find(([n]) => n !== name)![1]),
  };

  test.each(Object.keys(damages))("is named when %s, and no restore is wrong", async (how) => {
    const key = kind === "plain" ? undefined : importKey(Buffer.alloc(32, 9));
    const { site, cluster } = await filledSite(new TestSite(undefined, key));
    const { objects } = site.target;
    // Nothing can tell that the very end is missing.
    const names = site.names(/./).filter((name) => name !== site.names(/log/).at(-1));
    for (const name of how === "missing" ? names : site.names(/./)) {
      const intact = objects.get(name)!;
      damages[how]!(objects, name);
      const { problems } = await site.verify();
      expect(problems.map(({ object }) => name.startsWith(object!.replace("*", "")))).toEqual([
        true,
      ]);
      const restored = await site.restore().catch((error) => error);
      if (restored instanceof Error) {
        const { object, restorableRevision: revision } = restored as Error & Record<string, never>;
        expect(object).toBe(name);
        const { replica } = await site.restore({ kind: "revision", revision: revision! });
        expect(replica.revision).toBe(revision);
      } else expect(restored.replica.entries).toEqual(cluster.log);
      objects.set(name, intact);
    }
  });
});

test("a corrupt base is replaced by the one before, with a warning", async () => {
  const { site, cluster } = await filledSite();
  const part = site.names(/parts/).at(-1)!;
  site.target.objects.delete(part);
  expect((await site.restore()).replica.entries).toEqual(cluster.log);
  expect(site.warnings).toEqual([`object ${part} is missing; using another base`]);
});

describe("a restore to a revision", () => {
  test.each([
    ["put enable", /lacks the enabling of authentication.*will answer anybody/],
    [
      "put txn user put",
      /lacks changes of users, roles or authentication, which came after revision 2/,
    ],
    ["put lease put user enable", /^$/],
    ["user put txn", /^$/],
  ])("warns only of changes before the next one: %s", async (kinds, warning) => {
    const { site, cluster } = await startedSite();
    for (const kind of kinds.split(" ")) cluster.propose(kind);
    await site.run(1);
    const { replica } = await site.restore({ kind: "revision", revision: 2 });
    expect(replica.entries).toEqual(cluster.logAt(2));
    expect(site.warnings.join()).toMatch(warning);
  });

  test("says so if such changes may lie in a gap", async () => {
    const { site, cluster, leader } = await startedSite();
    await cluster.load(1);
    cluster.propose("user", 2);
    leader.floor = cluster.log.length;
    await site.run(3);
    await site.restore({ kind: "revision", revision: 4 });
    expect(site.warnings).toEqual([expect.stringContaining("the backup has a gap there")]);
  });
});

test("a segment that no listing shows yet is read by its name", async () => {
  const { site, cluster } = await filledSite();
  const hidden = site.names(/log/).filter((_, i, { length }) => i % 3 === 1 || i === length - 1);
  const list = site.target.list.bind(site.target);
  vi.spyOn(site.target, "list").mockImplementation(async function* (options) {
    for await (const object of list(options)) if (!hidden.includes(object.name)) yield object;
  });
  expect((await site.restore()).replica.entries).toEqual(cluster.log);
  expect((await site.verify()).problems).toEqual([]);
});

test("list names a lost part of the first or the last base", async () => {
  for (const at of [0, -1]) {
    const { site } = await filledSite();
    const part = site.names(/parts/).at(at)!;
    site.target.objects.delete(part);
    expect((await listArchive(site.archive)).summaries[0]!.problem?.object).toBe(part);
  }
});

test("what desktops and file servers leave in folders is no problem", async () => {
  const { site } = await filledSite();
  const clutter = [".DS_Store", "._0001", "Thumbs.db", "desktop.ini", "@eaDir/x", ".snapshot/a/b"];
  for (const name of site.names(/./)) {
    const folder = name.slice(0, name.lastIndexOf("/"));
    for (const file of clutter) site.target.objects.set(`${folder}/${file}`, Buffer.from("x"));
    site.target.objects.set(`${folder}_$folder$`, Buffer.alloc(0));
  }
  expect((await site.verify()).problems).toEqual([]);
});

test("a timeline in cold storage is listed, and hinders no later cluster", async () => {
  const target = new FaultyTarget();
  const { site } = await filledSite(new TestSite(target));
  const cold = site.names(/./);
  target.isCold = (name) => cold.includes(name);
  const { cluster, leader } = await startedSite(site);
  await cluster.load(2);
  expect(leader.archiver.status).toMatchObject({ revision: 7, errors: 0, gaps: 0 });
  const { summaries } = await listArchive(site.archive);
  expect(summaries.map(({ problem }) => problem?.code)).toEqual(["UNREADABLE", undefined]);
  await expect(site.restore()).rejects.toThrow(/with --timeline:.*is cold.*ends at revision 7/s);
  const { replica } = await site.restore({ kind: "newest" }, summaries[1]!.timeline);
  expect(replica.entries).toEqual(cluster.log);
  expect((await site.verify()).problems.map(({ code }) => code)).toEqual(
    Array(2).fill("UNREADABLE"),
  );
});

test("a well-formed segment of another history is refused", async () => {
  const elsewhere = Object.assign(new TestSite(), { proposals: 1000 });
  const [{ site }, other] = [await filledSite(), await filledSite(elsewhere)];
  const name = site.names(/log/).at(-2)!;
  const { header, body } = await other.site.archive.read(other.site.names(/log/).at(-2)!);
  site.target.objects.set(name, site.archive.seal(name, header as object, [body]));
  await expect(site.restore()).rejects.toMatchObject({ code: "FOREIGN", object: name });
});

test("verify compares each base with the replay, and reports what is restorable", async () => {
  const { site } = await filledSite();
  const whole = await site.verify();
  expect(whole).toMatchObject({
    comparedBases: 2,
    ranges: [{ firstRevision: 1, lastRevision: 28 }],
  });
  const part = site.names(/parts/)[2]!;
  const { body } = await site.archive.read(part);
  const changed = Buffer.from(body.toString().replace("put ", "put?"));
  site.target.objects.set(part, site.archive.seal(part, {}, [changed]));
  const lost = [site.names(/log/)[1]!, site.names(/log/)[3]!];
  for (const name of lost) site.target.objects.delete(name);
  const { problems, ranges } = await site.verify();
  expect(problems.map(({ code, object }) => [code, parseName(object!)?.kind])).toEqual([
    ["MISSING", "segment"],
    ["MISSING", "segment"],
    ["DIVERGED", "manifest"],
  ]);
  const bounds = ranges.map(({ firstRevision, lastRevision }) => [firstRevision, lastRevision]);
  expect(bounds).toEqual([
    [1, 2],
    [10, 10],
    [19, 28],
  ]);
});

test("a revision whose base is broken comes from an earlier window with a corrupt end", async () => {
  const { site, cluster, leader } = await startedSite();
  await cluster.load(2);
  cluster.propose("lease");
  await site.run(1);
  cluster.propose("lease", 2);
  leader.floor = cluster.log.length;
  await site.run(3);
  site.target.objects.set(site.names(/log/).at(-1)!, Buffer.from("corrupt"));
  site.target.objects.delete(site.names(/parts/).at(-1)!);
  const { replica } = await site.restore({ kind: "revision", revision: 7 });
  expect(replica.entries).toEqual(cluster.logAt(7));
});

test("verify doesn't take a last segment that expires as it is read for a loss", async () => {
  const site = Object.assign(new TestSite(), { retentionMs: 20_000 });
  const { cluster } = await startedSite(site);
  await cluster.load(2);
  await site.run(10);
  const last = site.names(/log/).at(-1)!;
  const read = site.target.read.bind(site.target);
  const slow = vi.spyOn(site.target, "read").mockImplementation(async (name) => {
    if (name !== last) return read(name);
    slow.mockRestore();
    await cluster.load(1);
    await site.run(26);
    expect(site.names(/log/)).not.toContain(last);
    return read(name);
  });
  expect((await site.verify()).problems).toEqual([]);
});

test("a verify that retention outruns says so, and blames no object", async () => {
  const { site, cluster } = await startedSite(
    Object.assign(new TestSite(), { retentionMs: 4_000 }),
  );
  await cluster.load(7);
  const close = vi.spyOn(ToyStore.prototype, "close").mockImplementation(() => cluster.load(9));
  const report = await site.verify().finally(() => close.mockRestore());
  expect(report).toMatchObject({ problems: [], ranges: [], expired: [expect.any(String)] });
});

test("an encrypted archive shows no entry, and needs its key", async () => {
  const { site } = await filledSite(new TestSite(undefined, importKey(Buffer.alloc(32, 1))));
  expect(Buffer.concat([...site.target.objects.values()]).includes("publish")).toBe(false);
  site.key = undefined;
  await expect(site.restore()).rejects.toThrow(/is encrypted: give --backup-key-file$/);
  site.key = importKey(Buffer.alloc(32, 2));
  await expect(site.restore()).rejects.toThrow("was encrypted with another key");
  expect((await site.verify()).problems).toHaveLength(2);
});

test("an empty target, and an unknown timeline, are errors", async () => {
  await expect(new TestSite().restore()).rejects.toThrow("memory: holds no backup");
  const { site } = await startedSite();
  await expect(site.restore({ kind: "newest" }, "x")).rejects.toThrow('has no timeline "x"');
});
