import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { isError } from "../message-of.ts";
import { systemCode } from "../system-code.ts";
import { withManualPaths } from "./manual-paths.ts";
import { packageUrl } from "./this-build.ts";

/**
 * Replaces each position in the package's bundles, as in a stack, with its source file and line:
 * "/opt/kvorum/dist/commands/kvorum-1a2b.js:79528:7" becomes "packages/server/src/main.ts:102".
 * It works on text, so it also takes the stacks of worker threads. Other positions stay, and so do
 * those of bundled libraries.
 */
export function withSourceLines(text: string): string {
  bundles ??= bundlePositions();
  return text.replace(bundles, (position, file: string, line: string, column: string) => {
    return tableOf(file)?.find(Number(line), Number(column)) ?? position;
  });
}

/** Makes Node's report of an uncaught error name source lines. For executables only. */
export function reportCrashesWithSourceLines(): void {
  process.on("uncaughtExceptionMonitor", mapStacks);
}

/** Rewrites the stacks of `error` and its causes with `withSourceLines` and `withManualPaths`. */
export function mapStacks(error: unknown): void {
  const chain = new Set([error]);
  for (const each of chain) {
    if (!isError(each)) continue;
    chain.add(each.cause);
    if (typeof each.stack !== "string") continue;
    // An assignment would throw if the error is frozen.
    Reflect.set(each, "stack", withManualPaths(withSourceLines(each.stack)));
  }
}

let bundles: RegExp | undefined;
/** By the bundle's path in dist/; undefined for a file that has no table. */
const tables = new Map<string, LineTable | undefined>();

/** V8 names an ES module by its URL, and CommonJS by its path. */
function bundlePositions(): RegExp {
  const dist = packageUrl("dist/");
  const folders = [dist.href, fileURLToPath(dist)].map((name) => RegExp.escape(name));
  return new RegExp(`(?:${folders.join("|")})([\\w./\\\\-]+\\.c?js):(\\d+):(\\d+)`, "g");
}

function tableOf(file: string): LineTable | undefined {
  if (tables.has(file)) return tables.get(file);
  try {
    tables.set(file, new LineTable(readFileSync(packageUrl(`dist/${file}.lines`))));
  } catch (error) {
    // The position stays as it is. After EMFILE or the like, the next call tries again.
    if (systemCode(error) === "ENOENT") tables.set(file, undefined);
  }
  return tables.get(file);
}

const RECORD_BYTES = 10;

/**
 * A source map reduced to lines, which is searched without being decoded. It is written by
 * scripts/package/line-tables.mjs. Node's own --enable-source-maps would parse whole maps at each
 * start, and keep them.
 *
 * ```
 *  the sources' paths as a JSON array, "\n", then records in the bundle's order, little-endian:
 *  | bundle line: 4 | bundle column: 2 | index of the source: 2 | source line: 2 |
 * ```
 *
 * Lines and columns count from 1. A record holds until the next one: from its position on, bundle
 * and source advance line by line together. An index beyond the array stands for a library.
 */
class LineTable {
  readonly #sources: readonly string[];
  readonly #records: Buffer;

  constructor(bytes: Buffer) {
    const end = bytes.indexOf("\n");
    this.#sources = JSON.parse(bytes.toString("utf8", 0, end));
    this.#records = bytes.subarray(end + 1);
  }

  /** "packages/server/src/main.ts:102" */
  find(line: number, column: number): string | undefined {
    const records = this.#records;
    let low = 0;
    let high = Math.floor(records.length / RECORD_BYTES);
    while (low < high) {
      const middle = (low + high) >>> 1;
      const at = middle * RECORD_BYTES;
      const order = records.readUInt32LE(at) - line || records.readUInt16LE(at + 4) - column;
      if (order <= 0) low = middle + 1;
      else high = middle;
    }
    if (low === 0) return undefined;
    const at = (low - 1) * RECORD_BYTES;
    const source = this.#sources[records.readUInt16LE(at + 6)];
    return source && `${source}:${records.readUInt16LE(at + 8) + line - records.readUInt32LE(at)}`;
  }
}
