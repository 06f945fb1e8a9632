import type { Backend, FastEngine, FillingStore, Op, OpenOptions } from "@kvorum/backends";
import { CONSISTENT_INDEX_BYTES, isConsistentIndex, StoreDigest } from "@kvorum/backends/digest";
import { assert, bytesToLatin1, type FileSystem } from "@kvorum/base";
import { ArrivingIndex } from "@kvorum/mvcc";
import { checkpointPath } from "../data-dir-paths.js";

/**
 * Commits the content of a new store; resolves when the last commit has. It deletes nothing, and
 * overwrites only in bucket "meta".
 */
export type Fill = (store: Pick<FillingStore, "commit">) => Promise<void>;

/**
 * Creates a store that durably holds all that `fill` commits, with its digest. If this rejects, or
 * the process ends first, the directory is in an undefined state and must be removed.
 * @throws BackendError; errors of `fill`
 */
export async function fillStore(
  engine: FastEngine,
  { fill, ...options }: OpenOptions & { readonly fill: Fill },
): Promise<Backend> {
  if (engine.openToFill === undefined) return filled(await engine.open(options), fill);
  const store = await filled(await engine.openToFill(options), fill);
  await store.close();
  return engine.open(options);
}

/**
 * If the store is large, writes a checkpoint from the records that `fill` passes to `index`, so
 * that they need not be read again when the store is opened.
 */
export function withCheckpoint(
  { fs, directory }: { readonly fs: FileSystem; readonly directory: string },
  fill: (store: Pick<FillingStore, "commit">, index: ArrivingIndex) => Promise<void>,
): Fill {
  return async (store) => {
    const index = new ArrivingIndex();
    await fill(store, index);
    await index.write({ fs, path: checkpointPath(directory) });
  };
}

/**
 * The digest is made from what is sent to the engine, not from what it keeps. So the store's first
 * start finds what the engine has lost meanwhile.
 */
async function fillWithDigest(store: FillingStore, fill: Fill): Promise<void> {
  const digest = new StoreDigest();
  /** By key. These wait for the last commit, since a restore overwrites some. */
  const meta = new Map<string, Op>();
  await fill({
    commit(ops, onCopied) {
      let hasMeta = false;
      for (const { bucket, key, value } of ops) {
        assert(value !== undefined, "nothing is deleted from a store that is being filled");
        if (bucket !== "meta") digest.add(bucket, key, value);
        else {
          meta.set(bytesToLatin1(key), {
            bucket,
            key: Buffer.from(key),
            value: Buffer.from(value),
          });
          hasMeta = true;
        }
      }
      return store.commit(hasMeta ? ops.filter(({ bucket }) => bucket !== "meta") : ops, onCopied);
    },
  });
  for (const { key, value } of meta.values()) digest.add("meta", key, value!);
  const withDigest = (op: Op): Op =>
    isConsistentIndex(op.bucket, op.key) && op.value!.length >= CONSISTENT_INDEX_BYTES
      ? { ...op, value: digest.encode(op.value!) }
      : op;
  if (meta.size > 0) await store.commit([...meta.values()].map(withDigest));
}

async function filled<Store extends FillingStore>(store: Store, fill: Fill): Promise<Store> {
  try {
    await fillWithDigest(store, fill);
    return store;
  } catch (error) {
    // Cleanup errors are dropped: the first error says what is wrong.
    await store.close().catch(() => {});
    throw error;
  }
}
