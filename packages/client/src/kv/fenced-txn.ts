import { Status } from "@kvorum/grpc/wire";
import { ClientError, statusError } from "../client-error.ts";
import type { CallOptions } from "../client-options.ts";
import { hasFence } from "../fence.ts";
import { Deadline } from "../retry/deadline.ts";
import type { Kv } from "./kv.ts";
import { wrongType } from "./ops.ts";
import {
  type Comparison,
  type Op,
  op,
  type Txn,
  type TxnResult,
  txnRequest,
  withResults,
} from "./txn.ts";

/** Options of a call that writes keys. */
export interface WriteOptions extends CallOptions {
  /**
   * A lock or a leadership. If it is no longer held, nothing is written, and the call fails with
   * "ABORTED". A fence that is given as `undefined`, as by a failed `tryLock`, is an error.
   */
  readonly fence?: { readonly owner: Comparison };
}

/** Runs a transaction only while its fence holds. @throws ClientError "ABORTED" otherwise */
export async function fencedTxn<Success extends readonly Op[], Failure extends readonly Op[]>(
  kv: Kv,
  txn: Txn<Success, Failure>,
  given: WriteOptions,
): Promise<TxnResult<Success, Failure>> {
  const { owner, options } = takeFence(given);
  const deadline = new Deadline(options);
  const { compare, success, failure } = txnRequest(txn);
  const run = async <Ops extends readonly Op[]>(conditions: Comparison[], success: Ops) => {
    // A transaction without requests would be serializable, so a member that lags could judge it.
    const failure = success.length === 0 ? [op.txn({})] : [];
    try {
      return await kv.txn({ compare: [owner!, ...conditions], success, failure }, deadline.options);
    } catch (error) {
      throw withLimitNamed(error, "the fence counts as one");
    }
  };
  // Nesting leaves one operation less, so only a transaction with two branches is nested.
  if (compare.length > 0 && failure.length > 0) {
    const outer = await run([], [op.txn(txn)] as const);
    if (outer.succeeded) return { ...outer.results[0], header: outer.header };
  } else {
    const response = await run(compare, success);
    if (response.succeeded) return response as TxnResult<Success, Failure>;
    // A lost fence never holds again. So if it holds afterwards, another condition has failed.
    if (compare.length > 0 && (await run([], [])).succeeded) {
      return withResults({ ...response, responses: [] });
    }
  }
  throw statusError(Status.ABORTED, "the lock or leadership is lost, so nothing was written");
}

/**
 * Splits options into the fence's condition, if they name a fence, and the rest.
 * @throws ClientError "INVALID_ARGUMENT" if the fence is no lock or leadership
 */
export function takeFence<Options extends WriteOptions>(
  given: Options,
): { readonly owner: Comparison | undefined; readonly options: Omit<Options, "fence"> } {
  const { fence, ...options } = given;
  const owner = fence?.owner;
  if (owner !== undefined || !hasFence(given)) return { owner, options };
  if (fence !== undefined) throw wrongType("the fence", fence, "a lock or a leadership");
  const text = "the fence is undefined, as after a failed tryLock: give a lock or a leadership";
  throw new ClientError("INVALID_ARGUMENT", text);
}

/** Explains a refusal for too many operations in a transaction that the caller has not built. */
export function withLimitNamed(error: unknown, counted: string): unknown {
  if (!(error instanceof ClientError) || error.refusal !== "tooManyOps") return error;
  const cause = error.cause instanceof ClientError ? error.cause : error;
  const limit = "the server's --max-txn-ops, 128 by default, limits the conditions and the writes";
  const text = `${cause.message}: ${limit}, and ${counted}; use fewer keys, or raise the flag`;
  return statusError(error.grpcCode, text, { cause, refusal: error.refusal });
}
