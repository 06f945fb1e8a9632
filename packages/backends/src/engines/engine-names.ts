/** The engines of this package, in the order in which help texts name them. */
export const ENGINE_NAMES = ["lmdb", "leveldb", "sqlite", "memory"] as const;

/**
 * Engines in their own packages, which use only the public engine API. Users install the library.
 */
export const OPTIONAL_ENGINE_NAMES = ["rocksdb"] as const;

export type EngineName = (typeof ENGINE_NAMES | typeof OPTIONAL_ENGINE_NAMES)[number];

/** Whether this is the name of an engine that comes with Kvorum. */
export function isEngineName(text: string): text is EngineName {
  return [...ENGINE_NAMES, ...OPTIONAL_ENGINE_NAMES].some((name) => name === text);
}

/** A file that each engine has in its store. RocksDB comes first, since it has LevelDB's too. */
const TYPICAL_FILES: readonly (readonly [EngineName, RegExp])[] = [
  ["rocksdb", /^(IDENTITY|OPTIONS-\d+|\d+\.sst)$/],
  ["leveldb", /^(CURRENT|\d+\.ldb)$/],
  ["lmdb", /^data\.\d+\.mdb/],
  ["sqlite", /^data\.sqlite/],
];

/** The engine that comes with Kvorum and names its files like these; for advice only. */
export function engineOfFiles(names: readonly string[]): EngineName | undefined {
  return TYPICAL_FILES.find(([, pattern]) => names.some((name) => pattern.test(name)))?.[0];
}
