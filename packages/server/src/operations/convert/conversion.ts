// What the steps of a conversion share, whether source and target are engines or etcd's file.
import type { FastView } from "@kvorum/backends";
import type { FileSystem } from "@kvorum/base";
import { StorageError } from "../../data-dir/storage-error.ts";
import {
  type BatchListener,
  type ContentHashes,
  differenceOf,
  hashesOf,
} from "./content-hashes.ts";
import type { ConversionProgress } from "./progress.ts";

export interface Conversion {
  readonly options: {
    readonly fs: FileSystem;
    readonly signal?: AbortSignal | undefined;
    /** The member's quota; undefined if it has none. */
    readonly quotaBytes: number | undefined;
  };
  /** The old store. It does not change meanwhile. */
  readonly source: {
    view(): Promise<FastView>;
    stat(): { readonly sizeBytes: number };
  };
  /** Holds both stores. */
  readonly memberDirectory: string;
  readonly progress: ConversionProgress;
}

/** Reads a whole view as one step of the conversion, and closes it. */
export async function hashAndClose(
  { options, progress }: Conversion,
  view: FastView,
  onBatch?: BatchListener,
): Promise<ContentHashes> {
  try {
    return await hashesOf(view, (bucket, records, bytes) => {
      options.signal?.throwIfAborted();
      onBatch?.(bucket, records, bytes);
      progress.advance(bytes);
    });
  } finally {
    await view.close();
  }
}

/**
 * Closes the view of the copy.
 * @throws StorageError "CORRUPT" unless the counts and hashes of all buckets equal the source's
 */
export async function verifyCopy(
  conversion: Conversion,
  view: FastView,
  source: ContentHashes,
): Promise<void> {
  const difference = differenceOf({ source, copy: await hashAndClose(conversion, view) });
  if (difference === undefined) return;
  throw new StorageError(
    "CORRUPT",
    `the new store differs from the old one: ${difference}. Check the disk; if the engine is a ` +
      "module, run the conformance kit on it (docs/writing-an-engine.md)",
  );
}
