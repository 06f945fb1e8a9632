// Defines the records of the store that corruption.ts corrupts. Also reads the corrupt store, and
// reports what a member would do with it.
import { AssertionError } from "node:assert";
import {
  type Backend,
  BackendError,
  type Bucket,
  type Engine,
  type FastBackend,
  type Op,
} from "@kvorum/backends";
import { CONSISTENT_INDEX_BYTES, CONSISTENT_INDEX_KEY, StoreDigest } from "@kvorum/backends/digest";
import { bytesToLatin1, latin1ToBytes, messageOf } from "@kvorum/base";
import { collectNow } from "../../context.ts";
import { assertBytes, assertRecords, type TextRecord } from "../assertions.ts";
import { Model, noise, revisionKey } from "../model.ts";

/** What reading a corrupt store has shown. */
export type Finding =
  | { readonly kind: "intact" | "reported" }
  /** The store is as an earlier commit left it, or empty. A member replays its WAL or repairs. */
  | { readonly kind: "older" | "empty" }
  /** Records are lost in a way that the digest, or a read of a revision, notices. */
  | { readonly kind: "noticed" }
  /**
   * An error other than "CORRUPT", or a crash. A member would exit in both cases, and might not
   * repair the store when it restarts.
   */
  | { readonly kind: "error" | "crash"; readonly message: string }
  /** A member would serve wrong data. */
  | { readonly kind: "wrong"; readonly message: string };

const FILLED: readonly Bucket[] = ["key", "lease", "authUsers"];

/** Commits of 150 kB. Like a member's, each also stores its index and the store's digest. */
export function* commitsOf(count: number): Generator<Op[]> {
  const digest = new StoreDigest();
  for (let commit = 1; commit <= count; commit++) {
    const ops = Array.from({ length: 400 }, (_, sub) => {
      const bucket = FILLED[sub % 20 === 0 ? 1 + (commit % 2) : 0]!;
      const length = sub === 7 ? 30_000 : 20 + ((commit * 31 + sub * 17) % 600);
      return { bucket, key: revisionKey(commit, sub), value: noise(length, 400 * commit + sub) };
    });
    for (const { bucket, key, value } of ops) digest.add(bucket, key, value);
    const index = Buffer.alloc(CONSISTENT_INDEX_BYTES);
    index.writeBigUInt64BE(BigInt(commit));
    yield [...ops, { bucket: "meta", key: CONSISTENT_INDEX_KEY, value: digest.encode(index) }];
  }
}

/** Opens and reads a corrupt store that had `count` commits. */
export async function inspect(engine: Engine, directory: string, count: number): Promise<Finding> {
  try {
    const store = await engine.open({ directory });
    try {
      return await inspectStore(store, count);
    } finally {
      await store.close();
    }
  } catch (error) {
    const message = messageOf(error);
    if (error instanceof AssertionError) return { kind: "wrong", message };
    const isCorrupt = error instanceof BackendError && error.code === "CORRUPT";
    if (isCorrupt && message.includes(directory)) return { kind: "reported" };
    return { kind: "error", message: message.replaceAll(directory, "…") };
  }
}

async function inspectStore(store: Backend, count: number): Promise<Finding> {
  const scans = new Map<Bucket, TextRecord[]>();
  try {
    for (const bucket of [...FILLED, "meta"] as const) {
      scans.set(bucket, await collectNow(store, bucket));
    }
  } catch (error) {
    // `get` must not return wrong values even if a scan fails. A member that starts from an index
    // checkpoint calls it before any scan.
    checkGets(store, modelOf(count), { mayLack: FILLED });
    throw error;
  }
  const key = bytesToLatin1(CONSISTENT_INDEX_KEY);
  const text = scans.get("meta")!.find(([found]) => found === key)?.[1];
  if (text === undefined) {
    return { kind: [...scans.values()].some(({ length }) => length > 0) ? "noticed" : "empty" };
  }
  const position = latin1ToBytes(text);
  const stored = StoreDigest.decode(position);
  const found = new StoreDigest();
  for (const [bucket, records] of scans) {
    for (const [key, value] of records) found.add(bucket, latin1ToBytes(key), latin1ToBytes(value));
    if (stored?.differenceOf(found, bucket) !== undefined) return { kind: "noticed" };
  }
  const commits = stored === undefined ? count : Math.min(count, position.readUInt32BE(4));
  const model = modelOf(commits);
  for (const [bucket, records] of scans) {
    assertRecords(records, model.scan(bucket), `a scan of bucket "${bucket}" that threw nothing`);
  }
  // A member's key index lists every revision, so it notices a missing one. It would not notice a
  // missing lease or user.
  if (!checkGets(store, model, { mayLack: ["key"] })) return { kind: "noticed" };
  return { kind: commits === count ? "intact" : "older" };
}

/**
 * Reads each of the model's records with `get`, and with `getMany` if the store has it, and asserts
 * its value. If a call throws, the other records are still checked, and the first error is thrown
 * at the end.
 * @param mayLack the buckets in which a missing record is no failure
 * @returns whether all records were found
 */
function checkGets(store: FastBackend, model: Model, { mayLack }: { mayLack: readonly Bucket[] }) {
  let isComplete = true;
  let failure: unknown;
  for (const bucket of FILLED) {
    for (const [key, value] of model.scan(bucket)) {
      let found: Uint8Array | undefined;
      try {
        found = store.get(bucket, latin1ToBytes(key));
      } catch (error) {
        failure ??= error;
        continue;
      }
      if (found === undefined && mayLack.includes(bucket)) isComplete = false;
      else assertBytes(found, latin1ToBytes(value), `a value of bucket "${bucket}" from get`);
    }
  }
  const revisions = model.scan("key");
  for (let from = 0; store.getMany !== undefined && from < revisions.length; from += 50) {
    const batch = revisions.slice(from, from + 50);
    const keys = batch.map(([key]) => Buffer.from(key, "latin1"));
    let found: (Uint8Array | undefined)[];
    try {
      found = store.getMany(keys);
    } catch (error) {
      failure ??= error;
      continue;
    }
    for (const [i, [, value]] of batch.entries()) {
      if (found[i] === undefined) isComplete = false;
      else assertBytes(found[i], latin1ToBytes(value), "a value from getMany");
    }
  }
  if (failure !== undefined) throw failure;
  return isComplete;
}

function modelOf(commits: number): Model {
  const model = new Model();
  for (const ops of commitsOf(commits)) model.apply(ops);
  return model;
}
