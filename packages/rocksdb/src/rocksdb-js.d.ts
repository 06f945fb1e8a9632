/** What the engine uses of the library, which is not there in every installation. */
declare module "@harperfast/rocksdb-js" {
  export interface RocksDatabaseOptions {
    /** The column family's name. */
    readonly name: string;
    readonly readOnly?: boolean;
    readonly compression: string;
    readonly compressionForAllColumnFamilies: boolean;
    /** Threads that flush and compact. */
    readonly parallelismThreads: number;
    /** Bytes in memory that become a table. */
    readonly writeBufferSize: number;
    /** Such buffers, with those that are being written, before writes wait. */
    readonly maxWriteBufferNumber: number;
    /** Bytes that stay in memory after that, to find conflicts of transactions. */
    readonly maxWriteBufferSizeToMaintain: number;
    /** Values of this many bytes and more are stored in blob files. */
    readonly minBlobSize: number;
    /** Whether RocksDB keeps statistics, and how many: a value of its `StatsLevel`. */
    readonly enableStats: boolean;
    readonly statsLevel: number;
    /** 2 is a warning. */
    readonly infoLogLevel: number;
    /** Bytes of the file LOG, for people; there are up to five. */
    readonly maxLogFileSize: number;
    /** Keys are locked when they are written, and not compared at the end. */
    readonly pessimistic: boolean;
    readonly keyEncoding: "binary";
    /** Values are bytes. */
    readonly encoding: false;
    /**
     * Takes a value out of memory that the next read overwrites, where it ends at `end`; or out of
     * memory of its own, without an `end`, if it is large.
     */
    readonly decoder: { decode(memory: Buffer, options: { readonly end?: number }): Buffer };
  }

  interface InTransaction {
    /** The transaction may belong to any column family of the database. */
    readonly transaction?: Transaction;
  }

  /** `end` is not in it; start and end together have 4,096 bytes. */
  export interface KeyRange extends InTransaction {
    readonly start?: Buffer;
    readonly end: Buffer;
  }

  export interface Readable {
    getSync(key: Uint8Array): Buffer | undefined;
    getRange(range: KeyRange): Iterable<{ readonly key: Buffer; readonly value: Buffer }>;
  }

  /** Shows the database as it was at the first read. */
  export class Transaction {
    constructor(store: RocksDatabase["store"]);
    getSync(key: Buffer): Buffer | undefined;
    abort(): void;
  }

  /** A column family. All of a directory in one process, whatever the thread, are one database. */
  export class RocksDatabase implements Readable {
    /** Sets options for the whole process, whichever databases are open in it. */
    static config(options: {
      readonly blockCacheSize: number;
      /** Whether the end of the process waits until all is in tables. */
      readonly shutdownOnExit: boolean;
    }): void;
    static open(path: string, options: RocksDatabaseOptions): RocksDatabase;
    readonly store: { readonly path: string };
    getSync: Readable["getSync"];
    getRange: Readable["getRange"];
    /** One MultiGet, in a thread of Node's pool unless all values are in RocksDB's memory. */
    getMany(keys: readonly Uint8Array[]): unknown[] | Promise<unknown[]>;
    putSync(key: Uint8Array, value: Uint8Array, options: InTransaction): void;
    removeSync(key: Uint8Array, options: InTransaction): void;
    transactionSync(
      work: (transaction: Transaction) => void,
      options: { readonly disableSnapshot: boolean },
    ): void;
    /** Returns when all that was written into the database survives power loss. */
    syncWalSync(): void;
    /** Ends with an error when the database is closed. */
    compact(options: { readonly bottommost: boolean }): Promise<void>;
    /** Writes what is in memory into tables, and links these in a new directory; of all families. */
    createCheckpoint(directory: string): Promise<void>;
    /** A number that RocksDB knows under a name; none of a database that is being closed. */
    getDBIntProperty(name: string): number | undefined;
    /** The same for a text. */
    getDBProperty(name: string): string | undefined;
    /** A ticker of the whole database. */
    getStat(name: string): number | undefined;
    /** Closes every handle of the path, even after a failed write, and deletes the directory. */
    destroy(): void;
    isOpen(): boolean;
    /** The last error of the database's threads, also when it is over. */
    getLastError(): { readonly writesDisabled: boolean } | null;
    setLastError(error: null): void;
    /** @throws as long as the reason of the error is there */
    resume(): void;
    /** Closes the database with the last of its column families. */
    close(): void;
  }

  export const versions: { readonly rocksdb: string };

  /** What is open in the process. */
  export function registryStatus(): readonly { readonly path: string }[];
}
