// Writes a table beside each bundle that maps its positions to source lines, for logs and stacks.
// packages/base/src/node/source-lines.ts reads it, and draws the format.
import { dirname, join, relative, sep } from "node:path";
import { decode } from "@jridgewell/sourcemap-codec";
import { root } from "./state.mjs";

const RECORD_BYTES = 10;
const UINT16_MAX = 0xffff;
/** No frame of a stack points into such an end of a line. */
const ONLY_CLOSING = /^[\s)\]};,]*$/;

/** The output options that `lineTable` needs. */
export const WITH_MAPS = { sourcemap: "hidden", sourcemapExcludeSources: true };

/** Writes FILE.lines in place of each source map. */
export function lineTables() {
  return {
    name: "line-tables",
    generateBundle({ dir }, output) {
      for (const [name, file] of Object.entries(output)) {
        if (name.endsWith(".map")) delete output[name];
        if (file.type !== "chunk") continue;
        const source = lineTable(file, dir);
        if (source) this.emitFile({ type: "asset", fileName: `${name}.lines`, source });
      }
    },
  };
}

/**
 * @param folder the bundle's, from which its map names the sources
 * @returns undefined for a chunk with nothing but libraries
 */
export function lineTable({ code, map, fileName }, folder) {
  const paths = (map?.sources ?? []).map((source) =>
    relative(root, join(folder, dirname(fileName), source)).replaceAll(sep, "/"),
  );
  const sources = paths.filter((path) => /^(packages|bench)\/(?!.*node_modules\/)/.test(path));
  if (sources.length === 0) return undefined;
  const indexes = paths.map((path) => sources.indexOf(path) & UINT16_MAX);
  const records = recordsOf(code.split("\n"), decode(map.mappings), indexes);
  const bytes = Buffer.alloc(records.length * RECORD_BYTES);
  for (const [i, { line, column, source, sourceLine }] of records.entries()) {
    let at = bytes.writeUInt32LE(line, i * RECORD_BYTES);
    for (const field of [column, source, sourceLine]) at = bytes.writeUInt16LE(field, at);
  }
  return Buffer.concat([Buffer.from(`${JSON.stringify(sources)}\n`), bytes]);
}

/** Adds a record only where the previous one would give a wrong line. */
function recordsOf(texts, mappings, indexes) {
  const records = [];
  let last = { source: UINT16_MAX };
  for (const [i, segments] of mappings.entries()) {
    const line = i + 1;
    for (const [offset, mapSource, mapLine] of segments) {
      if (mapSource === undefined) continue;
      const source = indexes[mapSource];
      const isLibrary = source === UINT16_MAX;
      const sourceLine = isLibrary ? 0 : mapLine + 1;
      const isImplied = isLibrary || sourceLine - line === last.sourceLine - last.line;
      if (source === last.source && isImplied) continue;
      if (ONLY_CLOSING.test(texts[i].slice(offset))) continue;
      const column = offset === segments[0][0] ? 1 : Math.min(offset + 1, UINT16_MAX);
      last = { line, column, source, sourceLine };
      records.push(last);
    }
  }
  return records;
}
