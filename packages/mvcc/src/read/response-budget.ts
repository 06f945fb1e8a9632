import type { ResponseConsumer } from "@kvorum/api";
import { limits } from "../limits.ts";

/** The byte budget for records that one response reads ahead of its client. */
export interface ResponseBudget {
  bytesLeft: number;
  /** The consumer's remaining byte allowance; undefined means the whole budget. */
  allowanceLeft?: number | undefined;
  /** The budget left when the allowance ran out, used to save records from a compaction. */
  sparedBytes: number;
  /** The allowance ends before a large record. */
  readonly defersLarge?: boolean | undefined;
}

/** The budget of a new response, with the consumer's current allowance. */
export function responseBudget(consumer: ResponseConsumer | undefined): ResponseBudget {
  return {
    bytesLeft: limits.responseReadBytes,
    allowanceLeft: consumer?.allowanceBytes,
    sparedBytes: 0,
    defersLarge: consumer?.defersLarge,
  };
}

/** Whether to read a record of this length now. Once false, it is false for all that follow. */
export function fitsBudget(budget: ResponseBudget, length: number): boolean {
  if (budget.bytesLeft <= 0) return false;
  if (!budget.defersLarge || length <= limits.largeRecordBytes) return true;
  endAllowance(budget);
  return false;
}

/** Charges a record that was read to the budget. */
export function chargeBudget(budget: ResponseBudget, bytes: number): void {
  budget.bytesLeft -= bytes;
  if (budget.allowanceLeft === undefined) return;
  budget.allowanceLeft -= bytes;
  if (budget.allowanceLeft <= 0) endAllowance(budget);
}

function endAllowance(budget: ResponseBudget): void {
  budget.sparedBytes += budget.bytesLeft;
  budget.bytesLeft = 0;
}

/** Bytes to read for the consumer now: `usualBytes`, or its allowance if that is smaller. */
export function portionOf(consumer: ResponseConsumer | undefined, usualBytes: number): number {
  return Math.min(usualBytes, consumer?.allowanceBytes ?? usualBytes);
}
