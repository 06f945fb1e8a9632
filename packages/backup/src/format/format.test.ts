import { createDecipheriv, createHash, hkdfSync } from "node:crypto";
import { createPrng, MemoryFileSystem } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { describe, expect, test } from "vitest";
import { BackupError } from "../backup-error.ts";
import { listArchive } from "../read/catalog.ts";
import { startedSite } from "../testing/cluster.ts";
import { entriesOf } from "./entries.ts";
import { seal, unseal } from "./envelope.ts";
import { importKey, readKeyFile } from "./key.ts";
import { parseName } from "./names.ts";

const seed = testSeed();

const SECRET = Buffer.alloc(32, 0xfb);
const CONTENT = { header: { a: 1 }, body: [Buffer.from("body")] };

/** As somebody would who alters an object on purpose. */
function withChecksum(bytes: Buffer): Buffer {
  const rest = bytes.subarray(0, -32);
  return Buffer.concat([rest, createHash("sha256").update(rest).digest()]);
}

describe("an encrypted object", () => {
  test("can be read as the format's page says", () => {
    const bytes = seal("name", CONTENT, importKey(SECRET));
    const head = bytes.subarray(0, 8 + 4 + 32);
    const key = hkdfSync("sha256", SECRET, head.subarray(12), "kvorum backup 1", 32);
    const decipher = createDecipheriv("aes-256-gcm", Buffer.from(key), Buffer.alloc(12));
    decipher.setAAD(head).setAuthTag(bytes.subarray(-48, -32));
    const payload = [decipher.update(bytes.subarray(head.length, -48)), decipher.final()];
    expect(Buffer.concat(payload).toString()).toBe('\0\0\0\x07{"a":1}body');
  });

  test("is refused with any byte changed, even with a new checksum and under the new name", () => {
    const key = importKey(SECRET);
    const bytes = seal("name", CONTENT, key);
    for (let at = 0; at < bytes.length - 32; at++) {
      const forged = Buffer.from(bytes);
      forged[at]! ^= 1;
      const name = forged.toString("latin1", 8, 12);
      expect(() => unseal(name, withChecksum(forged), key)).toThrow(BackupError);
    }
  });

  test("can't be replaced by a plain one", () => {
    const plain = seal("name", CONTENT, undefined);
    expect(() => unseal("name", plain, importKey(SECRET))).toThrow("is not encrypted");
  });
});

test("a later format asks for a later release", () => {
  const bytes = seal("name", CONTENT, undefined).fill(2, 4, 5);
  expect(() => unseal("name", withChecksum(bytes), undefined)).toThrow("a newer Kvorum");
});

test("mutated objects are read or refused with a BackupError, and nothing else", async () => {
  const { site, cluster } = await startedSite();
  await cluster.load(2);
  const prng = createPrng(seed);
  const originals = site
    .names(/log|bases/)
    .map((name) => [name, site.target.objects.get(name)!] as const);
  const outcomes = new Set<string>();
  for (let round = 0; round < 800; round++) {
    const [name, original] = originals[prng.below(originals.length)]!;
    let bytes: Buffer = Buffer.from(original);
    for (let edits = 1 + prng.below(3); edits > 0; edits--) {
      const at = prng.below(bytes.length);
      const byte = prng.below(2) ? prng.below(256) : '09-e.,"[]{}'.charCodeAt(prng.below(11));
      const inserted = Buffer.alloc(prng.below(8) === 0 ? prng.below(20) : 1, byte);
      const end = prng.below(20) === 0 ? bytes.length : at + 1;
      bytes = Buffer.concat([bytes.subarray(0, at), inserted, bytes.subarray(end)]);
      if (bytes.length === 0) break;
    }
    site.target.objects.set(name, prng.below(10) === 0 ? bytes : withChecksum(bytes));
    const parsed = parseName(name)!;
    try {
      if (parsed.kind === "manifest") await site.archive.readManifest(parsed.window, parsed.base);
      if (parsed.kind === "segment") {
        await entriesOf(await site.archive.readSegment({ name, first: parsed.first }));
      }
      outcomes.add("read");
    } catch (error) {
      expect(error).toMatchObject({ name: "BackupError", object: name });
      outcomes.add((error as BackupError).code);
    }
  }
  expect([...outcomes]).toEqual(expect.arrayContaining(["read", "ALTERED", "FOREIGN"]));
});

describe("a key file", () => {
  async function read(content: Buffer | string) {
    const fs = new MemoryFileSystem();
    await fs.writeFile("/key", Buffer.from(content));
    return readKeyFile(fs, "/key");
  }
  const hex = SECRET.toString("hex");

  test.each([
    ["hex", `${hex}\n`],
    ["upper case with a BOM and CRLF", `\ufeff${hex.toUpperCase()}\r\n`],
    ["base64", `${SECRET.toString("base64")}\n`],
  ])("may be %s", async (_, content) => {
    const sealed = seal("name", CONTENT, await read(content));
    expect(unseal("name", sealed, importKey(SECRET)).header).toEqual({ a: 1 });
  });

  test.each(["", "correct horse", hex.slice(2), SECRET])(
    "is refused unquoted: %#",
    async (text) => {
      await expect(read(text)).rejects.toThrow(
        /^--backup-key-file \/key must hold 32 random bytes as hex or base64; make one with: [\w -]+$/,
      );
    },
  );

  test("that is missing is named, unless its name is a key", async () => {
    const fs = new MemoryFileSystem();
    await expect(readKeyFile(fs, "/none")).rejects.toThrow("/none can't be read");
    await expect(readKeyFile(fs, hex)).rejects.toThrow(/^--backup-key-file seems to be the key/);
  });
});

test("a name whose number is no safe integer, or no time, is not an object's", async () => {
  const { site, cluster } = await startedSite();
  await cluster.load(1);
  const names = [/bases/, /log/, /windows/].map((kind) => site.names(kind)[0]);
  expect(names.map((name) => parseName(name!)?.kind)).toEqual(["manifest", "segment", "marker"]);
  const [manifest, segment, marker] = names as [string, string, string];
  const beyond = [
    `${manifest.slice(0, -16)}8640000000000001`,
    `${segment.slice(0, -18)}99999999/9999/9999`,
    `${marker.slice(0, -16)}9007199254740992`,
  ];
  expect(beyond.map(parseName)).toEqual([undefined, undefined, undefined]);
});

test("a manifest that claims trillions of parts is reported at the first missing one", async () => {
  const { site } = await startedSite();
  const name = site.names(/bases/)[0]!;
  const header = (await site.archive.read(name)).header as object;
  site.target.objects.set(name, site.archive.seal(name, { ...header, parts: 2 ** 42 }));
  const { summaries } = await listArchive(site.archive);
  expect(summaries[0]?.problem?.message).toMatch(/parts\/.*\/0+1 is missing$/);
});

test("an object with the name of its folder is not listed", async () => {
  const { site, cluster } = await startedSite();
  await cluster.load(1);
  const names = [...site.target.objects.keys()].sort();
  for (const name of names) site.target.objects.set(name.replace(/[^/]*$/, ""), Buffer.alloc(0));
  const list = site.target.list.bind(site.target);
  let listings = 0;
  site.target.list = (options) => {
    if (++listings > 100) throw new Error("the listing does not end");
    return list(options);
  };
  const listed: string[] = [];
  for await (const { name } of site.archive.list("")) listed.push(name);
  expect(listed).toEqual(names);
});
