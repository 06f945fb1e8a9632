import { createHash } from "node:crypto";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";
import { FUZZ_TIMEOUT_MS, fuzz, type Mutator } from "@kvorum/base/testing";
import { beforeAll, expect, test } from "vitest";
import { asBackupError } from "./backup-error.ts";
import { type Content, seal, unseal } from "./format/envelope.ts";
import { isManifest, isSegmentHeader } from "./format/headers.ts";
import { importKey } from "./format/key.ts";
import { parseName } from "./format/names.ts";
import { listArchive } from "./read/catalog.ts";
import { timeText } from "./read/resolve-time.ts";
import { type RestorePoint, restore } from "./read/restore.ts";
import { verifyArchive } from "./read/verify.ts";
import { MemoryTarget } from "./target/memory-target.ts";
import { startedSite, TestSite, ToyStore } from "./testing/cluster.ts";

// A member's base is a record stream, which is fuzzed in the package backends.

const KEY = importKey(Buffer.alloc(32, 1));

/** Two windows, of which the first has two bases. */
const valid = new Map<string, Content<unknown>>();
let startMs: number;

beforeAll(async () => {
  const { site, cluster, leader } = await startedSite();
  startMs = site.clock.wallMs();
  site.target.wallMs = () => site.clock.wallMs() + 3_000;
  for (const release of ["2", "2"]) {
    await cluster.load(2);
    cluster.propose("user");
    leader.rules.release = release;
    await site.run(1);
  }
  cluster.propose("put", 3);
  leader.floor = cluster.log.length;
  await site.run(2);
  await cluster.load(1);
  await leader.archiver.stop();
  for (const name of site.names(/./)) {
    // A timeline's name has random bits.
    const fixed = name.replace(/Z-\w{8}/, "Z-0000abcd");
    valid.set(fixed, unseal(name, site.target.objects.get(name)!, undefined));
  }
});

test("a mutated archive is read or refused", { timeout: FUZZ_TIMEOUT_MS }, async () => {
  const outcomes = await fuzz({ name: "backup", inputs: 150, run });
  const reached = [
    "restore: read",
    "invalid header",
    "does not hold the entries",
    "gives revision",
  ];
  for (const outcome of reached) expect(outcomes).toContain(outcome);
});

async function run(mutator: Mutator, count: (outcome: string) => void): Promise<void> {
  checkHeaders(mutator);
  const objects = new Map(valid);
  for (let changes = 1 + mutator.below(3); changes > 0; changes--) mutateObject(mutator, objects);
  const site = new TestSite(new MemoryTarget(), mutator.oneIn(4) ? KEY : undefined);
  for (const [name, { header, body }] of objects) {
    const sealed = seal(name, { header: header as object, body: [body] }, site.key);
    site.target.objects.set(name, mutator.oneIn(60) ? mutatedEnvelope(mutator, sealed) : sealed);
  }
  const { archive } = site;
  const note = (name: string, problem: Error | undefined) =>
    count(`${name}: ${problem?.message.replace(/^object \S+ /, "").split(/[:;]/)[0] ?? "read"}`);
  const attempt = (name: string, read: () => Promise<Error | undefined>) =>
    read()
      .catch(asBackupError)
      .then((problem) => note(name, problem));
  await attempt("list", async () => {
    const { summaries } = await listArchive(archive);
    // As `backup list` prints them.
    for (const mark of summaries.flatMap(({ first, last }) => [first, last]))
      timeText(mark?.timeMs ?? 0);
    return summaries.find(({ problem }) => problem)?.problem;
  });
  await attempt("verify", async () => (await verifyArchive({ archive, openReplica })).problems[0]);
  const points: RestorePoint[] = [
    { kind: "newest" },
    { kind: "revision", revision: 1 + mutator.below(22) },
    { kind: "time", timeMs: startMs + 500 * (mutator.below(22) - 2) },
  ];
  for (const point of points) {
    await attempt("restore", async () => {
      const { replica, timeMs } = await restore({ archive, openReplica, point, onWarning() {} });
      timeText(timeMs ?? 0);
      if (point.kind === "revision") expect(replica.revision).toBe(point.revision);
      return undefined;
    });
  }
}

/** A wrong field shows in few restores, and a restore is slow, so headers are also tried alone. */
function checkHeaders(mutator: Mutator): void {
  for (const { header } of valid.values()) {
    const changed = mutator.json(header);
    if (!isManifest(changed) && !isSegmentHeader(changed)) continue;
    if (!hasShapeOf(header, changed)) throw new Error(`accepted ${JSON.stringify(changed)}`);
  }
}

/** Earlier releases wrote none of these. */
const OPTIONAL = ["steadyFrom", "ages", "targetClock", "openMs"];

/** Lists may have any length, and the time of a run of revisions may be unknown. */
function hasShapeOf(model: unknown, value: unknown): boolean {
  if (typeof model === "number") return Number.isSafeInteger(value) && (value as number) >= 0;
  if (typeof model !== "object" || model === null) return typeof value === typeof model;
  if (!Array.isArray(model)) {
    const isOmitted = (name: string) => OPTIONAL.includes(name) && !(name in Object(value));
    // A skew is the only number that may be negative.
    const isSkew = (name: string) => name === "skewMs" && Number.isSafeInteger(Object(value)[name]);
    const fields = Object.entries(model).filter(([name]) => !isOmitted(name) && !isSkew(name));
    return fields.every(([name, field]) => hasShapeOf(field, Reflect.get(Object(value), name)));
  }
  if (!Array.isArray(value)) return false;
  if (typeof model[0] === "number") return [value[0], value[1] ?? 0].every((n) => hasShapeOf(0, n));
  return model.length === 0 || value.every((item) => hasShapeOf(model[0], item));
}

/** Takes any bytes for a base. */
async function openReplica(_: unknown, content: AsyncIterable<Buffer>): Promise<ToyStore> {
  let text = "";
  for await (const part of content) text += part.toString("latin1", 0, 10_000);
  return new ToyStore([...text.matchAll(/"([^"]*)"/g)].map(([, entry]) => entry!));
}

function mutateObject(mutator: Mutator, objects: Map<string, Content<unknown>>): void {
  const kind = mutator.pick(["segment", "segment", "manifest", "manifest", "marker", "part"]);
  const ofKind = [...objects].filter(([name]) => parseName(name)?.kind === kind);
  if (ofKind.length === 0) return;
  const [name, content] = mutator.pick(ofKind);
  const { header, body } = content;
  const choice = mutator.below(10);
  if (choice === 0) objects.delete(name);
  else if (choice <= 2) {
    if (mutator.oneIn(2)) objects.delete(name);
    objects.set(mutatedName(mutator, name), content);
  } else if (choice === 3) objects.set(name, { header, body: mutator.bytes(body) });
  else if (choice <= 5 && kind === "segment" && content === valid.get(name)) {
    const packed = mutator.bytes(brotliDecompressSync(body));
    objects.set(name, {
      header: { ...(header as object), entriesBytes: packed.length },
      body: brotliCompressSync(packed, { params: { [constants.BROTLI_PARAM_QUALITY]: 1 } }),
    });
  } else objects.set(name, { header: mutator.json(header), body });
}

/** Mostly with another index, revision or time, so that it is still the name of an object. */
function mutatedName(mutator: Mutator, name: string): string {
  const numbers = [...name.matchAll(/\d{16}|\d{8}\/\d{4}\/\d{4}/g)];
  if (mutator.oneIn(8)) return mutator.bytes(Buffer.from(name)).toString("latin1", 0, 200);
  const { 0: text, index } = mutator.oneIn(2) ? numbers.at(-1)! : mutator.pick(numbers);
  const number = mutator.integer(BigInt(text.replaceAll("/", "")));
  const digits = String(number < 10n ** 16n ? number : 10n ** 16n - 1n).padStart(16, "0");
  const changed = text.includes("/") ? digits.replace(/(.{8})(.{4})/, "$1/$2/") : digits;
  return name.slice(0, index) + changed + name.slice(index + text.length);
}

/** With a right checksum, except now and then. */
function mutatedEnvelope(mutator: Mutator, sealed: Buffer): Buffer {
  if (mutator.oneIn(5)) return mutator.bytes(sealed);
  let bytes = sealed.subarray(0, -32);
  const headerLengthAt = 8 + bytes.readUInt16BE(6);
  // The format, the mark of encryption, the name's length and the header's length.
  const [at, width] = mutator.pick([
    [4, 1],
    [5, 1],
    [6, 2],
    [headerLengthAt, 4],
  ] as const);
  if (mutator.oneIn(2)) bytes = mutator.bytes(bytes);
  else mutator.overwrite(bytes, { at, bytes: width, isBigEndian: true });
  return Buffer.concat([bytes, createHash("sha256").update(bytes).digest()]);
}
