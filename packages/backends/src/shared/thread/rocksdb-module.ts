/** The URL of the one built-in engine whose threads load it as they load a user's module. */
export function rocksdbModule(): string {
  return new URL("../../../../rocksdb/src/engine.ts", import.meta.url).href;
}
