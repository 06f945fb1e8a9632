import { KeySpace } from "../../load/key-space.ts";
import type { LoadOptions } from "../../load/load-options.ts";
import type { Operation } from "../../load/operation.ts";
import { createSource } from "../../load/session.ts";
import { putOperation } from "./put-operation.ts";
import { rangeOperation } from "./range-operation.ts";

/** Keys in a page of a list: the default of Kubernetes' clients. */
export const PAGE_KEYS = 500;

/** The keys and values of a load, as requests. Each method gives the operation of the next call. */
export interface Dataset {
  put(): Operation;
  /** A linearizable read of one key. */
  get(): Operation;
  /** Gives reads of all keys in their order. */
  inOrder(): () => Operation;
  /** A range of `PAGE_KEYS` neighbouring keys, or of all if there are fewer. */
  page(): Operation;
  /** A count of all keys. */
  count(): Operation;
}

/** The numbered keys and random values that the load's options describe. */
export function generatedDataset(load: LoadOptions): Dataset {
  const source = createSource(load);
  const { keyCount, keyBytes } = load;
  const put = putOperation(source);
  const get = rangeOperation({ ...source, span: 1 });
  const page = rangeOperation({ ...source, span: Math.min(PAGE_KEYS, keyCount) });
  const count = rangeOperation({ ...source, span: keyCount, isCountOnly: true });
  const inOrder = () => {
    const keys = new KeySpace({ count: keyCount, keyBytes, distribution: "sequential" });
    const next = rangeOperation({ ...source, keys, span: 1, isSerializable: true });
    return () => next;
  };
  return { inOrder, put: () => put, get: () => get, page: () => page, count: () => count };
}

/** The user's data if the run has some, else generated data. */
export function datasetOf(context: {
  readonly load: LoadOptions;
  readonly data?: Dataset | undefined;
}): Dataset {
  return context.data ?? generatedDataset(context.load);
}
