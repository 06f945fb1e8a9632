import type { Bucket, View } from "@kvorum/backends";
import { BatchCursor } from "../record/batch-cursor.js";

/**
 * All keys and values of a small bucket, in order; closes the view.
 * @throws BackendError of the scan
 */
export async function entriesOf(view: View, bucket: Bucket): Promise<[Uint8Array, Uint8Array][]> {
  try {
    const found: [Uint8Array, Uint8Array][] = [];
    for await (const batch of view.scan(bucket)) {
      const cursor = new BatchCursor(batch);
      for (let i = 0; i < cursor.count; i++) {
        cursor.moveTo(i);
        // Copies, because the caller may keep a few for long and would hold the whole batch.
        found.push([cursor.copyKey(), cursor.copyRecord()]);
      }
    }
    return found;
  } finally {
    await view.close();
  }
}
