import type { MainRevision } from "@kvorum/base";
import { visitKeySizes } from "../read/key-sizes.ts";
import type { RangeReader } from "../read/time-slices.ts";
import type { StoreState } from "../store-state.ts";

/** What compactions can free, in bytes of records before compression. */
export interface HistorySizes {
  /** What a compaction at the measured revision would keep. */
  readonly liveBytes: number;
  /** What it would free. */
  readonly pastBytes: number;
  /** About the oldest revision at which a compaction frees `bytes`; at most the measured one. */
  revisionThatFrees(bytes: number): MainRevision;
}

/** The uncompacted revisions are divided into this many steps, or up to twice as many. */
const STEPS_MIN = 256;

/** See `Store.measureHistory`. */
export async function measureHistory(
  state: StoreState,
  reader: RangeReader,
): Promise<HistorySizes> {
  const { currentRevision, compactRevision } = state;
  const { heldBytes } = state.records.sizes;
  // Steps are aligned powers of two, so that members that measure at once choose the same revision.
  const span = currentRevision - compactRevision;
  const width = 2 ** Math.floor(Math.log2(Math.max(1, span / STEPS_MIN)));
  const first = Math.ceil((compactRevision + 1) / width);
  const freed = new Float64Array(2 * STEPS_MIN + 2);
  let pastBytes = 0;
  const onPast = (from: MainRevision, bytes: number): void => {
    if (from > currentRevision) return;
    freed[Math.max(0, Math.ceil(from / width) - first)]! += bytes;
    pastBytes += bytes;
  };
  const ranges = [{ start: "", end: undefined }];
  await visitKeySizes(state, { ranges, visitor: () => {}, onPast }, reader);
  return {
    liveBytes: heldBytes - pastBytes,
    pastBytes,
    revisionThatFrees(bytes) {
      let step = 0;
      for (let sum = freed[0]!; sum < bytes && step < freed.length - 1;) sum += freed[++step]!;
      return Math.min(currentRevision, (first + step) * width);
    },
  };
}
