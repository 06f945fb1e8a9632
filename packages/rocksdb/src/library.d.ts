export declare const ROCKSDB_NAME = "@harperfast/rocksdb-js";
/** What `npm install` is given. */
export declare const ROCKSDB_SPECIFIER = "@harperfast/rocksdb-js@2.15.0";
/** Why no installation helps here; undefined where one does. */
export declare function faultOfNode({ node }?: { readonly node: string }): string | undefined;
/**
 * RocksDB's library, from beside Kvorum or from the working directory.
 * @throws BackendError "ENGINE" that says what to do
 */
export declare function loadLibrary(): typeof import("@harperfast/rocksdb-js");
