import {
  type Backend,
  BUCKETS,
  type Bucket,
  type Remains,
  type ScanBatch,
  type View,
} from "@kvorum/backends";
import { type Fill, fillStore } from "../../data-dir/snapshot/fill-store.ts";
import type { InstallContext } from "../../state-machine/store/install-snapshot.ts";
import { type Records, remnantsOf } from "./survey.ts";

/** What a salvage puts into a store. */
export interface Content {
  readonly buckets: ReadonlyMap<Bucket, Records>;
  /** Yields the records of the bucket "key". Each call reads the stores again. */
  revisions(): ReturnType<Remains["read"]>;
}

/** The limits of a `ScanBatch`. */
const BATCH_RECORDS_MAX = 4_096;
const BATCH_BYTES_MAX = 1 << 20;

/** A view of the intact records. Its scans ignore their range. */
export function viewOf({ buckets, revisions }: Content): View {
  async function* scan(bucket: Bucket): AsyncIterable<ScanBatch> {
    let [keys, values, bytes] = [[] as Uint8Array[], [] as Uint8Array[], 0];
    for await (const remnant of bucket === "key" ? revisions() : remnantsOf(buckets.get(bucket)!)) {
      if (remnant.kind !== "record") continue;
      const size = remnant.key.length + remnant.value.length;
      if (keys.length === BATCH_RECORDS_MAX || (bytes > 0 && bytes + size > BATCH_BYTES_MAX)) {
        yield { keys, values };
        [keys, values, bytes] = [[], [], 0];
      }
      keys.push(remnant.key);
      values.push(remnant.value);
      bytes += size;
    }
    if (keys.length > 0) yield { keys, values };
  }
  return { scan, close: async () => {} };
}

/** Creates a store with the records of a view. @throws as `fillStore` */
export function storeFrom(
  view: View,
  { engine, warn, directory }: InstallContext & { readonly directory: string },
): Promise<Backend> {
  const fill: Fill = async (importer) => {
    for (const bucket of BUCKETS) {
      for await (const batch of view.scan(bucket)) await importer.add(bucket, batch);
    }
  };
  return fillStore(engine, { directory, warn, fill });
}
