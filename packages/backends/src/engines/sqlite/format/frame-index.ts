/**
 * Maps each page to the WAL frames that hold it, for all views of the thread. A long-lived view
 * lets the WAL grow to millions of frames, which every other view would otherwise read again.
 * Frames don't change until the WAL restarts with a new header.
 */
export class FrameIndex {
  /**
   * The indexes by WAL path. An index outlives its views until it is garbage collected, because a
   * start opens several views in a row.
   */
  static readonly #shared = new Map<string, WeakRef<FrameIndex>>();
  readonly #header: Buffer;
  /** The frames that hold each page, in ascending order. */
  readonly #framesOfPage = new Map<number, number | number[]>();
  #frameCount = 0;

  private constructor(header: Buffer) {
    this.#header = header;
  }

  /** The index of the WAL with this header. */
  static of(path: string, header: Buffer): FrameIndex {
    const known = FrameIndex.#shared.get(path)?.deref();
    if (known !== undefined && header.equals(known.#header)) return known;
    const index = new FrameIndex(header);
    FrameIndex.#shared.set(path, new WeakRef(index));
    return index;
  }

  get frameCount(): number {
    return this.#frameCount;
  }

  /** Records that the WAL's next frame holds this page. */
  add(page: number): void {
    const frame = this.#frameCount++;
    const known = this.#framesOfPage.get(page);
    if (Array.isArray(known)) known.push(frame);
    else this.#framesOfPage.set(page, known === undefined ? frame : [known, frame]);
  }

  /** The last of the first `frameCount` frames that holds the page, if any. */
  find(page: number, frameCount: number): number | undefined {
    const known = this.#framesOfPage.get(page);
    if (Array.isArray(known)) return known.findLast((frame) => frame < frameCount);
    return known !== undefined && known < frameCount ? known : undefined;
  }
}
