import * as fs from "node:fs";
import { join } from "node:path";
import type { Prng } from "@kvorum/base";
import { TableCursor } from "../../packages/backends/src/engines/leveldb/format/table-cursor.ts";
import {
  endOf,
  readTable,
} from "../../packages/backends/src/engines/leveldb/format/table-format.ts";

/**
 * Seeded damage to a store's files, and what each damage may cost. The cost is worked out from the
 * intact bytes, without the readers that a salvage uses.
 *
 * A revision is found by its key in the engine, or by the marks that `markedValue` puts in a value.
 */

export const DAMAGE_KINDS = [
  "name",
  "stale page",
  "zeroed sector",
  "user",
  "pointer",
  "cut file",
  "value",
  "swapped sectors",
  "revision",
  "missing file",
  "any bit",
] as const;
export type DamageKind = (typeof DAMAGE_KINDS)[number];

/** What lies in the damaged pages or blocks, or below them in their tree. */
export interface Cost {
  /** The damage hit what leads to all records. */
  readonly isAll: boolean;
  /** It hit the record that says which entries of the WAL the store has. */
  readonly hasPosition: boolean;
  /** The `revisionId` of each revision key, and the serial number of each marked value. */
  readonly ids: ReadonlySet<string>;
}

export const revisionId = (main: number, sub: number) => `${main}_${sub}`;

/** Text of about this many bytes, with the serial number in every hundred. */
export function markedValue(serial: number, bytes: number, prng: Prng): string {
  const filler = () => Array.from({ length: 14 }, () => prng.below(2 ** 30).toString(36)).join("");
  const parts = Array.from({ length: Math.ceil(bytes / 100) }, filler);
  return ["", ...parts, ""].join(`<${serial}>`);
}

const PAGE_BYTES = 4_096;
const SECTOR_BYTES = 512;
const REVISION_KEY = /\0{2}([\s\S]{6})_\0{7}([\s\S])/g;
const TARGETS: Partial<Record<DamageKind, RegExp>> = {
  name: /(?<=key\d{3})\d/g,
  value: /(?<=<\d+>)\w/g,
  user: /leaver|keeper|authEnabled|authRevision/g,
  revision: REVISION_KEY,
};

interface StoreFile {
  readonly path: string;
  readonly bytes: Buffer;
}

/** Damages one of the files in `directory`, and describes what it has done. */
export function damageStore(
  directory: string,
  { kind, prng }: { readonly kind: DamageKind; readonly prng: Prng },
): { readonly story: string; readonly cost: Cost } {
  const files = fs
    .readdirSync(directory)
    .filter((name) => /\.(mdb|sqlite|ldb|sst|blob|log)$|^MANIFEST/.test(name))
    .map((name) => ({ path: join(directory, name), bytes: fs.readFileSync(join(directory, name)) }))
    .filter(({ bytes }) => bytes.length > 0);
  const pick = <Item>(items: readonly Item[]): Item => items[prng.below(items.length)]!;
  const aimed = files.flatMap((file) =>
    [...file.bytes.toString("latin1").matchAll(TARGETS[kind] ?? /(?!)/g)].map((found) => ({
      file,
      at: found.index + prng.below(found[0].length),
    })),
  );
  // Larger files are hit more often.
  const weighted = files.flatMap((each) =>
    Array.from({ length: Math.ceil(Math.sqrt(each.bytes.length / PAGE_BYTES)) }, () => each),
  );
  const file = aimed.length > 0 ? pick(aimed).file : pick(weighted);
  const { length } = file.bytes;
  const at = pick(aimed.filter((each) => each.file === file))?.at ?? prng.below(length);
  const bytes = Buffer.from(file.bytes);
  const sectorAt = (offset: number) => {
    const start = offset - (offset % SECTOR_BYTES);
    return { start, end: Math.min(length, start + SECTOR_BYTES) };
  };
  let spans = [{ start: at, end: at + 1 }];
  if (kind === "zeroed sector") {
    spans = [sectorAt(at)];
    bytes.fill(0, spans[0]!.start, spans[0]!.end);
  } else if (kind === "swapped sectors") {
    spans = [sectorAt(at), sectorAt(prng.below(length))];
    for (const [i, { start, end }] of spans.entries())
      file.bytes.subarray(spans[1 - i]!.start, spans[1 - i]!.end).copy(bytes.subarray(start, end));
  } else if (kind === "cut file" || kind === "missing file") {
    spans = [{ start: kind === "cut file" ? at : 0, end: length }];
  } else if ((kind === "pointer" || kind === "stale page") && isPaged(file)) {
    const start = redirect(file, bytes, { isStale: kind === "stale page", pick });
    spans = [{ start, end: start + 4 }];
  } else if (kind === "pointer") {
    // The index of a table is at its end.
    const start = length - 1 - prng.below(Math.min(length, 400));
    spans = [{ start, end: start + 1 }];
    bytes[start]! ^= 1 << prng.below(8);
  } else bytes[at]! ^= 1 << prng.below(kind === "name" ? 3 : 8);
  const cost = sum(spans.map((span) => (isPaged(file) ? pagesCost : tableCost)(file, span)));
  if (kind === "missing file") fs.rmSync(file.path);
  else fs.writeFileSync(file.path, kind === "cut file" ? bytes.subarray(0, at) : bytes);
  return { story: `${kind} in ${file.path} at ${JSON.stringify(spans)}`, cost };
}

const isPaged = ({ path }: StoreFile) => /\.(mdb|sqlite)$/.test(path);
const isLmdb = ({ path }: StoreFile) => path.endsWith(".mdb");
const pageOf = ({ bytes }: StoreFile, page: number) =>
  bytes.subarray(page * PAGE_BYTES, (page + 1) * PAGE_BYTES);

/** The child pointers of a page, if it looks like a branch. Pages count from 0 here. */
function pointersIn(file: StoreFile, number: number): { at: number; child: number }[] {
  const page = pageOf(file, number);
  const start = number * PAGE_BYTES;
  if (page.length < PAGE_BYTES) return [];
  if (isLmdb(file)) {
    if (page.readUInt32LE(0) !== number || (page[18]! & 0xf) !== 1) return [];
    return Array.from({ length: page.readUInt16LE(20) / 2 }, (_, i) => {
      const node = 24 + page.readUInt16LE(24 + 2 * i);
      return { at: start + node, child: page.readUInt32LE(node) };
    });
  }
  // Page 2 is a pointer map, whose entries may look like the header of a branch.
  if (number < 2 || (page[0] !== 2 && page[0] !== 5)) return [];
  const cells = Array.from({ length: page.readUInt16BE(3) }, (_, i) =>
    page.readUInt16BE(12 + 2 * i),
  );
  return [...cells, 8].map((cell) => ({ at: start + cell, child: page.readUInt32BE(cell) - 1 }));
}

/**
 * Lets a child pointer name another page.
 * @param isStale chooses a page that nothing points to, and the pointer whose keys are nearest
 * @returns the pointer's offset
 */
function redirect(
  file: StoreFile,
  target: Buffer,
  { isStale, pick }: { isStale: boolean; pick: <Item>(items: readonly Item[]) => Item },
): number {
  const pages = Array.from({ length: file.bytes.length / PAGE_BYTES }, (_, page) => page);
  const branches = pages.filter((page) => pointersIn(file, page).length > 0);
  const mainOf = (id: string) => Number(/^(\d+)_/.exec(id)?.[1] ?? Infinity);
  const firstMains = pages.map((page) =>
    Math.min(...Array.from(idsIn(pageOf(file, page)), mainOf)),
  );
  const firstMain = (page: number) => firstMains[page] ?? Infinity;
  // LMDB keeps older copies of the branch of revisions. A page has its transaction's number.
  const ofKeys = branches.filter((page) => firstMain(page) < Infinity);
  const age = (page: number) => pageOf(file, page).readUInt32LE(8);
  const newest = Math.max(...ofKeys.map(age));
  const live = isLmdb(file) ? ofKeys.filter((page) => age(page) === newest) : branches;
  const pointers = live.flatMap((page) => pointersIn(file, page));
  const unused = pages.filter(
    (page) =>
      firstMain(page) < Infinity &&
      !live.includes(page) &&
      !pointers.some((to) => to.child === page),
  );
  const page = pick(isStale && unused.length > 0 ? unused : pages);
  const below = pointers.filter(({ child }) => firstMain(child) <= firstMain(page));
  below.sort((left, right) => firstMain(right.child) - firstMain(left.child));
  const { at } = (isStale ? below[0] : undefined) ?? pick(pointers);
  if (isLmdb(file)) target.writeUInt32LE(page, at);
  else target.writeUInt32BE(page + 1, at);
  return at;
}

type Span = { readonly start: number; readonly end: number };

function pagesCost(file: StoreFile, { start, end }: Span): Cost {
  const costOf = (number: number, depth: number): Cost => {
    const page = pageOf(file, number);
    const isAll = isLmdb(file) ? number < 2 || page.includes("authUsers\0") : number === 0;
    const children = depth < 3 ? pointersIn(file, number) : [];
    const own = { isAll, hasPosition: page.includes("consistent_index"), ids: idsIn(page) };
    return sum([own, ...children.map(({ child }) => costOf(child, depth + 1))]);
  };
  const first = Math.floor(start / PAGE_BYTES);
  const length = Math.ceil(end / PAGE_BYTES) - first;
  return sum(Array.from({ length }, (_, i) => costOf(first + i, 0)));
}

const NOTHING: Cost = { isAll: false, hasPosition: false, ids: new Set() };

/** A LevelDB block costs its puts and deletions. Kvorum does not parse the files of RocksDB. */
function tableCost({ path: file }: StoreFile, { start, end }: Span): Cost {
  // The WAL still has the commits of LevelDB's log.
  if (file.endsWith(".log")) return NOTHING;
  if (!file.endsWith(".ldb")) return { ...NOTHING, isAll: true };
  const descriptor = fs.openSync(file, "r");
  const { data } = readTable({ file, descriptor });
  const isIndexHit = end > endOf(data.at(-1)!.block);
  const hit = data.filter(
    ({ block }) => isIndexHit || (block.offset < end && start < endOf(block)),
  );
  const table = { file, descriptor, parts: { meta: [], data: hit } };
  const cursor = new TableCursor([table], { gte: Buffer.of(0), lt: Buffer.of(0xff) });
  const keys: Buffer[] = [];
  while (cursor.advance()) keys.push(Buffer.from(cursor.key.subarray(0, cursor.keyLength)));
  fs.closeSync(descriptor);
  const all = Buffer.concat(keys);
  return { isAll: false, hasPosition: /consistent_index|term/.test(`${all}`), ids: idsIn(all) };
}

function idsIn(bytes: Buffer): Set<string> {
  const text = bytes.toString("latin1");
  const revisions = [...text.matchAll(REVISION_KEY)].map(([, main, sub]) =>
    revisionId(Buffer.from(main!, "latin1").readUIntBE(0, 6), sub!.charCodeAt(0)),
  );
  return new Set([...revisions, ...[...text.matchAll(/<(\d+)>/g)].map(([, serial]) => serial!)]);
}

function sum(costs: readonly Cost[]): Cost {
  return {
    isAll: costs.some(({ isAll }) => isAll),
    hasPosition: costs.some(({ hasPosition }) => hasPosition),
    ids: new Set(costs.flatMap(({ ids }) => [...ids])),
  };
}
