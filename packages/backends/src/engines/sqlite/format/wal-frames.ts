import { closeSync, openSync, readSync } from "node:fs";
import { REPAIR_MEMBER } from "@kvorum/base";
import { BackendError } from "../../../port/port.ts";
import { FrameIndex } from "./frame-index.ts";
import { RunningSum } from "./running-sum.ts";
import {
  FRAME_COMMIT_AT,
  FRAME_HEADER_BYTES,
  FRAME_SALTS_AT,
  FRAME_SUM_AT,
  WAL_HEADER_BYTES,
  WAL_SALTS_AT,
  WAL_SALTS_BYTES,
  WAL_SUM_AT,
} from "./wal-format.ts";

/** A view's pages in SQLite's WAL: for each page, the newest frame that the view sees. */
export class WalFrames {
  readonly #path: string;
  readonly #descriptor: number;
  #index: FrameIndex | undefined;
  #frameCount = 0;
  #pageBytes = 0;

  /** @param path the WAL's path; SQLite keeps the file as long as a connection is open */
  constructor(path: string) {
    this.#path = path;
    this.#descriptor = openSync(path, "r");
  }

  get empty(): boolean {
    return this.#frameCount === 0;
  }

  /** The WAL's header, which changes at each restart. */
  header(): Buffer {
    const header = Buffer.alloc(WAL_HEADER_BYTES);
    readSync(this.#descriptor, header, 0, WAL_HEADER_BYTES, 0);
    return header;
  }

  /**
   * Indexes the view's frames. The caller must hold a read transaction, so that the WAL can't
   * restart.
   * @param header the WAL's header when that transaction began
   * @throws BackendError "CORRUPT"
   */
  find(header: Buffer, frameCount: number, pageBytes: number): void {
    this.#pageBytes = pageBytes;
    this.#frameCount = frameCount;
    if (frameCount === 0) return;
    const index = FrameIndex.of(this.#path, header);
    this.#index = index;
    const frame = Buffer.alloc(FRAME_HEADER_BYTES);
    const salts = header.subarray(WAL_SALTS_AT, WAL_SALTS_AT + WAL_SALTS_BYTES);
    const frameSalts = frame.subarray(FRAME_SALTS_AT, FRAME_SALTS_AT + WAL_SALTS_BYTES);
    while (index.frameCount < frameCount) {
      const at = this.#startOf(index.frameCount);
      const length = readSync(this.#descriptor, frame, 0, FRAME_HEADER_BYTES, at);
      if (length < FRAME_HEADER_BYTES || !frameSalts.equals(salts)) throw this.#corrupt(at);
      index.add(frame.readUInt32BE(0));
    }
  }

  /**
   * For a store that is not open: indexes the commits before the first corrupt or outdated frame.
   * @returns the store's size after the last of them; undefined if there is none
   */
  findCommitted(): { readonly pageBytes: number; readonly pageCount: number } | undefined {
    const header = this.header();
    const pageBytes = header.readUInt32BE(8);
    const sum = RunningSum.of(header);
    sum.add(header, 0, WAL_SUM_AT);
    if (pageBytes === 0 || !sum.equals(header, WAL_SUM_AT)) return undefined;
    this.#pageBytes = pageBytes;
    const frame = Buffer.alloc(FRAME_HEADER_BYTES + pageBytes);
    const salts = header.subarray(WAL_SALTS_AT, WAL_SALTS_AT + WAL_SALTS_BYTES);
    const frameSalts = frame.subarray(FRAME_SALTS_AT, FRAME_SALTS_AT + WAL_SALTS_BYTES);
    let [frameCount, pageCount] = [0, 0];
    for (let i = 0; ; i++) {
      const length = readSync(this.#descriptor, frame, 0, frame.length, this.#startOf(i));
      sum.addFrame(frame, 0, pageBytes);
      if (length < frame.length || !frameSalts.equals(salts) || !sum.equals(frame, FRAME_SUM_AT))
        break;
      const pagesAfter = frame.readUInt32BE(FRAME_COMMIT_AT);
      if (pagesAfter > 0) [frameCount, pageCount] = [i + 1, pagesAfter];
    }
    this.find(header, frameCount, pageBytes);
    return frameCount === 0 ? undefined : { pageBytes, pageCount };
  }

  /** Reads a page to `offset` of `target`; false when the WAL does not have it. */
  read(target: Buffer, offset: number, page: number): boolean {
    const frame = this.#index?.find(page, this.#frameCount);
    if (frame === undefined) return false;
    const position = this.#startOf(frame) + FRAME_HEADER_BYTES;
    const length = readSync(this.#descriptor, target, offset, this.#pageBytes, position);
    if (length < this.#pageBytes) throw this.#corrupt(position);
    return true;
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  #startOf(frame: number): number {
    return WAL_HEADER_BYTES + frame * (FRAME_HEADER_BYTES + this.#pageBytes);
  }

  #corrupt(at: number): BackendError {
    return new BackendError("CORRUPT", `${this.#path}: the WAL is corrupt at byte ${at}`, {
      remedy: REPAIR_MEMBER,
    });
  }
}
