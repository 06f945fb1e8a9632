import type { RecordHead } from "../../record/record-head.ts";
import { PayloadReader, PayloadWriter } from "./payload.ts";

/**
 * A frame of the delta: the heads (records without their values) of a range of whole revisions,
 * as far as the engine still had them. Each frame states its own range, so any intact frame is
 * correct by itself.
 *
 *     payload = after | up to | head ...                  revisions above `after`; all varints
 *     head    = main - after | 2 * sub + tombstone | bytes | created | version | lease | key
 */
export interface DeltaFrame {
  readonly after: number;
  readonly upTo: number;
  readonly payload: Buffer;
}

/** @param payload has passed its checksum */
export function deltaFrameOf(payload: Buffer): DeltaFrame {
  const reader = new PayloadReader(payload);
  return { after: reader.number(), upTo: reader.number(), payload };
}

/** In the order of their revisions. */
export function* headsIn({ payload }: DeltaFrame): Generator<RecordHead, void> {
  const reader = new PayloadReader(payload);
  const after = reader.number();
  reader.number();
  while (!reader.isAtEnd) {
    const main = after + reader.number();
    const marked = reader.number();
    const [bytes, created, version] = [reader.number(), reader.number(), reader.number()];
    const [lease, key] = [reader.number64(), reader.text()];
    const [sub, isTombstone] = [Math.floor(marked / 2), marked % 2 === 1];
    yield { main, sub, isTombstone, key, created, version, lease, bytes };
  }
}

/** Builds consecutive frames. */
export class DeltaFrameWriter {
  readonly #heads = new PayloadWriter();
  #after: number;

  /** @param after the first frame begins after this revision */
  constructor(after: number) {
    this.#after = after;
  }

  /** The size of the pending heads. */
  get lengthBytes(): number {
    return this.#heads.length;
  }

  add({ main, sub, isTombstone, key, created, version, lease, bytes }: RecordHead): void {
    const heads = this.#heads;
    heads.number(main - this.#after);
    heads.number(2 * sub + Number(isTombstone));
    heads.number(bytes);
    heads.number(created);
    heads.number(version);
    heads.number64(lease);
    heads.text(key);
  }

  /** @param upTo all records up to this revision have been added */
  take(upTo: number): DeltaFrame {
    const after = this.#after;
    const bounds = new PayloadWriter();
    bounds.number(after);
    bounds.number(upTo);
    this.#after = upTo;
    return { after, upTo, payload: Buffer.concat([bounds.take(), this.#heads.take()]) };
  }
}
