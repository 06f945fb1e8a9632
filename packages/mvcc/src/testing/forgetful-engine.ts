import { type Backend, BUCKETS, type Bucket, type Op, type View } from "@kvorum/backends";
import { CONSISTENT_INDEX_KEY, isConsistentIndex } from "@kvorum/backends/digest";
import { asBuffer } from "@kvorum/base";

/** Records by bucket and key, without `consistent_index`. */
export type Content = Map<string, Op>;

/**
 * An engine that may leave operations out of a commit, and a record of what it should hold. Each
 * commit must write a `consistent_index` of its own. A store is sound if it holds what was sent to
 * it up to the commit of its index, so one that has only lost its last commits is sound.
 */
export class ForgetfulEngine {
  /** Returns the operations that are kept. */
  forget: ((ops: readonly Op[]) => readonly Op[]) | undefined;
  commits = 0;
  /** Earlier states of records that were overwritten or deleted. */
  readonly replaced: Op[] = [];
  readonly #contentAt = new Map<number, Content>([[0, new Map()]]);

  wrap(inner: Backend): Backend {
    let content = this.#contentAt.get(indexOf(inner))!;
    const commit = (borrowed: readonly Op[]): Promise<void> => {
      const ops = borrowed.map(copyOfOp);
      this.commits++;
      content = new Map(content);
      for (const op of ops) {
        if (isConsistentIndex(op.bucket, op.key)) {
          this.#contentAt.set(asBuffer(op.value!).readUInt32BE(4), content);
          continue;
        }
        const old = content.get(nameOf(op));
        if (old !== undefined) this.replaced.push(old);
        if (op.value === undefined) content.delete(nameOf(op));
        else content.set(nameOf(op), op);
      }
      return inner.commit(this.forget?.(ops) ?? ops);
    };
    return {
      capabilities: inner.capabilities,
      get: (bucket, key) => inner.get(bucket, key),
      view: () => inner.view(),
      stat: () => inner.stat(),
      defragment: (onProgress) => inner.defragment(onProgress),
      close: () => inner.close(),
      commit,
    };
  }

  /** The buckets that differ from what they should hold. Nothing may be committed meanwhile. */
  async damagedBuckets(backend: Backend): Promise<Bucket[]> {
    const expected = this.#contentAt.get(indexOf(backend))!;
    const found = await contentOf(await backend.view());
    const textOf = (content: Content, bucket: Bucket) =>
      [...content]
        .filter(([, op]) => op.bucket === bucket)
        .map(([name, op]) => `${name} ${asBuffer(op.value!).toString("hex")}`)
        .sort()
        .join();
    return BUCKETS.filter((bucket) => textOf(found, bucket) !== textOf(expected, bucket));
  }
}

/** Closes the view. */
export async function contentOf(view: View): Promise<Content> {
  const content: Content = new Map();
  for (const bucket of BUCKETS) {
    for await (const { keys, values } of view.scan(bucket)) {
      for (const [i, key] of keys.entries()) {
        const op = { bucket, key, value: values[i] };
        if (!isConsistentIndex(bucket, key)) content.set(nameOf(op), op);
      }
    }
  }
  await view.close();
  return content;
}

export function nameOf({ bucket, key }: Op): string {
  return `${bucket} ${asBuffer(key).toString("hex")}`;
}

function indexOf(backend: Backend): number {
  const value = backend.get("meta", CONSISTENT_INDEX_KEY);
  return value === undefined ? 0 : asBuffer(value).readUInt32BE(4);
}

function copyOfOp({ bucket, key, value }: Op): Op {
  return { bucket, key: Buffer.from(key), value: value && Buffer.from(value) };
}
