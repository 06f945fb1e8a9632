import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadEngine } from "@kvorum/backends";
import { Client } from "@kvorum/client";
import { encodeRevisionKey } from "@kvorum/mvcc";
import { beforeEach, expect, test } from "vitest";
import { run } from "../../packages/ctl/src/test-support.js";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.js";
import { startEmbedded } from "../../packages/server/src/embed.js";
import { scratchDirectory } from "../support/processes.js";

const MARK = "the value of a key";

let dataDir: string;
const inMember = (name: string) => join(dataDir, "member", name);
const accept = (...flags: string[]) => run(kvorumutl, ["accept", "--data-dir", dataDir, ...flags]);

async function withMember<Result>(work: (client: Client) => Promise<Result>): Promise<Result> {
  const server = await startEmbedded({
    backend: "sqlite",
    dataDir,
    flags: { "auto-repair": false },
  });
  const client = new Client({ endpoints: [...server.endpoints] });
  try {
    return await work(client);
  } finally {
    await client.close();
    await server.stop();
  }
}

const keys = () =>
  withMember(async ({ kv }) => (await kv.get("k", { prefix: true })).kvs.map((k) => `${k.key}`));

/** Loses the record of "k1". */
async function loseRecord(): Promise<void> {
  const backend = await (await loadEngine("sqlite")).open({ directory: inMember("db") });
  await backend.commit([{ bucket: "key", key: encodeRevisionKey(2, 0), value: undefined }]);
  await backend.close();
  writeFileSync(inMember("corruption"), "");
}

beforeEach(async () => {
  dataDir = join(scratchDirectory("accept"), "data");
  await withMember(async ({ kv }) => {
    for (const key of ["k1", "k2"]) await kv.put(key, MARK);
  });
});

test("a store that has lost a record starts once it is accepted, and not after a dry run", async () => {
  expect((await accept()).out).toContain("Nothing is given up");
  await loseRecord();
  const loss = /given up:\n.*bucket "key": its number of records is 1, but .* says 2\n/;
  expect(await accept("--dry-run")).toMatchObject({ code: 0, out: expect.stringMatching(loss) });
  await expect(keys()).rejects.toThrow("lost");
  expect(await accept()).toMatchObject({ code: 0, out: expect.stringMatching(loss) });
  expect(existsSync(inMember("corruption"))).toBe(false);
  expect(await keys()).toEqual(["k2"]);
});

test("a loss that other members could repair needs --force", async () => {
  await withMember(({ cluster }) => cluster.memberAdd(["http://127.0.0.1:1"], { isLearner: true }));
  await loseRecord();
  expect(await accept()).toMatchObject({ code: 1, err: expect.stringContaining("give --force") });
  await expect(keys()).rejects.toThrow("lost");
  expect((await accept("--force")).out).toContain("The other members' data may differ");
  expect(await keys()).toEqual(["k2"]);
});

test("a store with an unreadable record is refused, and so is a missing one", async () => {
  const file = inMember("db/data.sqlite");
  writeFileSync(file, readFileSync(file, "latin1").replaceAll(MARK, MARK.toUpperCase()), "latin1");
  const unreadable = /wrong checksum.*unreadable records can't be accepted.*kvorumutl repair/;
  expect(await accept()).toMatchObject({ code: 1, err: expect.stringMatching(unreadable) });
  rmSync(inMember("db"), { recursive: true });
  expect(await accept()).toMatchObject({ code: 1, err: expect.stringContaining("no store") });
  expect(existsSync(inMember("db"))).toBe(false);
});
