// How large the converted store will be, and whether it will fit the quota.

import { humanBytes } from "@kvorum/base";
import { type Fill, fillStore } from "../../data-dir/snapshot/fill-store.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import type { StagedStore } from "../../data-dir/stores/staged-store.ts";
import type { BuildContext } from "../../state-machine/store/install-snapshot.ts";
import type { RecordSample } from "./sample.ts";

const MEBIBYTE = 1024 * 1024;

/**
 * The size of a store that holds just the sample. It is measured, not calculated, because only the
 * engine knows how it packs and compresses these records. The trial store is removed again.
 */
export async function measureSample(
  { engine, warn, staged }: BuildContext & { readonly staged: StagedStore },
  sample: RecordSample,
): Promise<number> {
  const { directory } = staged;
  const fill: Fill = async (importer) => {
    for (const run of sample.runs) await importer.add(run.bucket, run);
  };
  await staged.abandon();
  try {
    await (await fillStore(engine, { directory, warn, fill })).close();
    // An LSM tree compresses what is in its WAL only when it is opened again.
    const store = await engine.open({ directory, warn });
    try {
      return store.stat().sizeBytes;
    } finally {
      await store.close();
    }
  } finally {
    await staged.abandon();
  }
}

/**
 * A member above its quota raises NOSPACE, which stops writes in the whole cluster. A store that does
 * not grow is accepted anyway: converting it may be the way back under the quota.
 * @param sizes `quotaBytes` is undefined if there is no quota
 * @throws StorageError "INVALID"
 */
export function refuseAboveQuota(sizes: {
  readonly beforeBytes: number;
  readonly afterBytes: number;
  readonly margin: number;
  readonly quotaBytes: number | undefined;
}): void {
  const { beforeBytes, afterBytes, margin, quotaBytes } = sizes;
  if (quotaBytes === undefined || afterBytes * margin < quotaBytes) return;
  if (afterBytes <= beforeBytes) return;
  const enoughBytes = Math.ceil((1.25 * afterBytes) / MEBIBYTE) * MEBIBYTE;
  throw new StorageError(
    "INVALID",
    `the store would grow from ${humanBytes(beforeBytes)} to about ${humanBytes(afterBytes)}, but ` +
      `the quota is ${humanBytes(quotaBytes)}, so NOSPACE would stop the cluster's writes. Raise ` +
      `--quota-backend-bytes to ${enoughBytes}, compact the history, or add ?values=zstd to the engine`,
  );
}
