import { asBuffer } from "@kvorum/base";
import { type AnyOps, packOps } from "../../commit/packed-ops.js";
import type { ValueEncoding } from "../../compression/value-encoding.js";
import { receivedError } from "../../errors/sent-error.js";
import type { BackendError } from "../../port.js";
import { ScanThread } from "../../scan/scan-thread.js";
import type { VerifyMessage } from "../../scan/serve-verification.js";
import type { Backlog } from "../format/backlog.js";
import type { StoredRange } from "../format/record-cursor.js";
import { type LiveTable, withBuffers } from "../format/version-edit.js";
import type { LinkedTables } from "../repair/table-links.js";
import type { StoreThreadData, ThreadAnswer, ThreadRequest, UnusedSpace } from "./messages.js";

interface Waiter {
  resolve(answer: ThreadAnswer): void;
  reject(error: BackendError): void;
}

/**
 * The handle on a store's worker thread, which shares this thread's LevelDB. The worker fills
 * batches and runs scans, because both cost some microseconds per record in native calls. This
 * thread only packs the operations.
 */
export class StoreThread {
  readonly scans: ScanThread;
  readonly #waiters = new Map<number, Waiter>();
  #nextId = 1;

  constructor(options: {
    readonly directory: string;
    readonly values: ValueEncoding;
    /** The tables whose large part remains to be verified, if any. */
    readonly unverified: LinkedTables | undefined;
    readonly onUnusedSpace: (error: BackendError) => void;
    readonly onVerify: (message: VerifyMessage) => void;
    readonly onGone: (error: BackendError) => void;
  }) {
    const { directory, values, unverified } = options;
    const workerData: StoreThreadData = { directory, values, unverified };
    this.scans = new ScanThread({
      // Always the built file, even when run from source: a worker can't run TypeScript.
      script: new URL("../../../dist/leveldb/thread/worker.js", import.meta.url),
      workerData,
      reusesMemory: true,
      file: directory,
      onOther: (other) => {
        const message = other as ThreadAnswer | VerifyMessage | UnusedSpace;
        if (message.kind === "done") this.#receive(message);
        else if (message.kind === "unusedSpace")
          options.onUnusedSpace(receivedError(message.error));
        else if (message.kind === "verified" || message.kind === "corrupt")
          options.onVerify(message);
      },
      onGone: (error) => {
        this.#fail(error);
        options.onGone(error);
      },
    });
  }

  /** Resolves when the commit is synced. The operations are copied at once. */
  async commit(ops: AnyOps): Promise<void> {
    const { memory, length } = packOps(ops);
    const packed = memory.buffer as ArrayBuffer;
    await this.#ask({ kind: "commit", id: this.#nextId++, packed, length }, [packed]);
  }

  /** Sets whether each later commit also changes the last key, which `defragment` needs. */
  async spanCommits(isOn: boolean): Promise<void> {
    await this.#ask({ kind: "span", id: this.#nextId++, isOn });
  }

  /**
   * Splits the tables into parts of about `partBytes`, and returns their bounds (`boundsOfParts`).
   */
  async cutTables(partBytes: number): Promise<Buffer[]> {
    const { bounds } = await this.#ask({ kind: "cut", id: this.#nextId++, partBytes });
    return bounds!.map(asBuffer);
  }

  async backlog(): Promise<Backlog> {
    return (await this.#ask({ kind: "backlog", id: this.#nextId++ })).backlog!;
  }

  async liveTables(): Promise<LiveTable[]> {
    return (await this.#ask({ kind: "tables", id: this.#nextId++ })).tables!.map(withBuffers);
  }

  /** Estimates the unused fraction of the tables in a range. */
  async unusedShare({ gte, lt }: StoredRange): Promise<number> {
    const { unusedShare } = await this.#ask({ kind: "unused", id: this.#nextId++, gte, lt });
    return unusedShare!;
  }

  /** Waits for earlier requests, then ends the thread. */
  async close(): Promise<void> {
    await this.#ask({ kind: "closeStore", id: this.#nextId++ }).catch(() => {});
    await this.scans.close();
  }

  #ask(request: ThreadRequest, transfer?: ArrayBuffer[]): Promise<ThreadAnswer> {
    const answered = new Promise<ThreadAnswer>((resolve, reject) => {
      this.scans.post(request, transfer);
      this.#waiters.set(request.id, { resolve, reject });
    });
    return this.scans.held(answered);
  }

  #receive(answer: ThreadAnswer): void {
    const { id, error } = answer;
    const waiter = this.#waiters.get(id);
    this.#waiters.delete(id);
    if (error === undefined) waiter?.resolve(answer);
    else waiter?.reject(receivedError(error));
  }

  #fail(error: BackendError): void {
    for (const waiter of this.#waiters.values()) waiter.reject(error);
    this.#waiters.clear();
  }
}
