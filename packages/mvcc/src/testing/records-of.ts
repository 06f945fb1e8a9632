import type { RawBatch, RawKeyValue, RawList } from "@kvorum/api";

const consumed = new WeakMap<RawList | RawBatch, RawKeyValue[]>();

/** Copies of the records of a batch, or of what is left of a list. It may be asked again. */
export function recordsOf(source: RawList | RawBatch | undefined): RawKeyValue[] {
  if (source === undefined) return [];
  return consumed.getOrInsertComputed(source, () =>
    "batches" in source
      ? recordsOfAll(source.batches())
      : Array.from(source.records(), (record) => Buffer.from(record)),
  );
}

/** Consumes each batch before it asks for the next, as a transport does. */
export function recordsOfAll(batches: Iterable<RawBatch>): RawKeyValue[] {
  return Array.from(batches, recordsOf).flat();
}

/** A response or a chunk with its records in an array. */
export function listed<Response extends { readonly kvs: RawList | RawBatch | undefined }>(
  response: Response,
): Omit<Response, "kvs"> & { readonly kvs: RawKeyValue[] } {
  return { ...response, kvs: recordsOf(response.kvs) };
}
