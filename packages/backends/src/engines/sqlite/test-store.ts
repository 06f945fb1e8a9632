import { closeSync, openSync } from "node:fs";
import { bytesToLatin1 } from "@kvorum/base";
import type { Bucket, ScanRange } from "../../port/port.ts";
import { CHECKSUM_BYTES, writeSealed } from "../../shared/checksum/record-checksum.ts";
import type { ReadAhead } from "../../shared/prefetch/read-ahead.ts";
import { BatchMemory } from "../../shared/scan/batch-memory.ts";
import { openTableWriter } from "./commit/table-writer.ts";
import { type Connection, openConnection } from "./connection.ts";
import { FileView } from "./format/file-view.ts";
import { prepareTables } from "./tables.ts";

/** Records in their order, as one text with a character for each byte, which is compared fast. */
export type Records = string;

/** For tests: the file of a store with a connection that writes, and views beside it. */
export class TestStore {
  readonly writer: Connection;
  readonly file: string;
  /** So many of the next questions about the journal get no figures. */
  busyResponses = 0;
  readonly #asker: Connection;
  readonly #descriptor: number;

  /** @param file holds a store, or an empty database */
  constructor(file: string) {
    this.file = file;
    this.writer = openConnection(file);
    // The tests say when pages go from the journal into the file.
    this.writer.pragma("wal_autocheckpoint = 0");
    prepareTables(this.writer);
    this.#asker = openConnection(file);
    this.#descriptor = openSync(file, "r");
  }

  put(bucket: Bucket, records: Iterable<readonly [key: Buffer, value: Buffer]>): void {
    const table = openTableWriter(this.writer, bucket);
    this.writer.transaction(() => {
      for (const [key, value] of records) table.put(key, seal(bucket, key, value));
    })();
  }

  /** As an older release and SQLite alone write: large values stand with their keys. */
  putByStatement(bucket: Bucket, records: Iterable<readonly [key: Buffer, value: Buffer]>): void {
    const put = this.writer.prepare(`INSERT OR REPLACE INTO "${bucket}" VALUES (?, ?)`);
    this.writer.transaction(() => {
      for (const [key, value] of records) put.run(key, seal(bucket, key, value));
    })();
  }

  delete(bucket: Bucket, keys: Iterable<Buffer>): void {
    const table = openTableWriter(this.writer, bucket);
    this.writer.transaction(() => {
      for (const key of keys) table.delete(key);
    })();
  }

  /** What SQLite itself finds. */
  select(bucket: Bucket, { start, end }: ScanRange = {}): Records {
    const condition = `key >= ? AND (? IS NULL OR key < ?)`;
    const rows = this.writer
      .prepare(`SELECT key, value FROM "${bucket}" WHERE ${condition} ORDER BY key`)
      .raw()
      .all(start ?? Buffer.alloc(0), end, end) as [Buffer, Buffer][];
    return rows.map(([key, value]) => line(key, value.subarray(0, -CHECKSUM_BYTES))).join("");
  }

  keys(bucket: Bucket): Buffer[] {
    const statement = this.writer.prepare(`SELECT key FROM "${bucket}" ORDER BY key`);
    return statement.pluck().all() as Buffer[];
  }

  /** What a new view finds. */
  scan(bucket: Bucket, range: ScanRange = {}): Records {
    const view = this.view();
    try {
      return recordsOf(view, bucket, range);
    } finally {
      view.close();
    }
  }

  /** @param beforeAsking called before each question about the journal */
  view(beforeAsking = (): void => {}, readAhead?: ReadAhead): FileView {
    const asker = {
      pragma: (source: string): unknown => {
        beforeAsking();
        if (this.busyResponses-- > 0) return [{ busy: 1, log: -1, checkpointed: -1 }];
        return this.#asker.pragma(source);
      },
    };
    return new FileView({ file: this.file, descriptor: this.#descriptor, asker, readAhead });
  }

  close(): void {
    this.writer.close();
    this.#asker.close();
    closeSync(this.#descriptor);
  }
}

function seal(bucket: Bucket, key: Buffer, value: Buffer): Buffer {
  const sealed = Buffer.alloc(value.length + CHECKSUM_BYTES);
  writeSealed(sealed, 0, { bucket, key, value });
  return sealed;
}

export function recordsOf(view: FileView, bucket: Bucket, range: ScanRange = {}): Records {
  const memory = new BatchMemory();
  let records = "";
  for (const { count, bytes, bounds } of view.scan(bucket, range, memory)) {
    for (let i = 0; i < count; i++) {
      const [start, middle, end] = bounds.subarray(3 * i, 3 * i + 3);
      records += line(bytes.subarray(start, middle), bytes.subarray(middle, end));
    }
    memory.give([bytes.buffer as ArrayBuffer]);
  }
  return records;
}

function line(key: Uint8Array, value: Uint8Array): string {
  const [keyText, valueText] = [bytesToLatin1(key), bytesToLatin1(value)];
  return `${keyText.length} ${valueText.length} ${keyText}${valueText}`;
}
