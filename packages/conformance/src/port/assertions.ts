import assert from "node:assert/strict";
import {
  type Backend,
  BackendError,
  type BackendErrorCode,
  BUCKETS,
  type Op,
} from "@kvorum/backends";
import { bytesToLatin1, equalBytes, latin1ToBytes } from "@kvorum/base";
import { collectNow } from "../context.ts";
import type { Model } from "./model.ts";

/**
 * Assertions for the authors of engines. A failure says in a few lines what was expected and what
 * the engine did, however long the keys and values are.
 */

/** The key and the value of a record as text, one character a byte, which sorts as the bytes do. */
export type TextRecord = readonly [key: string, value: string];

/** @param what names the bytes in a failure's message, such as "the value of a key" */
export function assertBytes(
  found: Uint8Array | undefined,
  expected: Uint8Array,
  what = "the value that get returned",
): void {
  if (found !== undefined && equalBytes(found, expected)) return;
  const text = bytesToLatin1(expected);
  if (found === undefined) assert.fail(`${what} is missing; expected ${shown(text)}`);
  assertText(bytesToLatin1(found), text, what);
}

function assertText(found: string, expected: string, what: string): void {
  if (found === expected) return;
  let at = 0;
  while (at < found.length && found[at] === expected[at]) at++;
  assert.fail(
    `${what} differs from byte ${at} on\n` +
      `  found     ${shown(found, at)}\n  expected  ${shown(expected, at)}`,
  );
}

/** @param what names the records in a failure's message, such as "a scan of bucket key" */
export function assertRecords(
  found: readonly TextRecord[],
  expected: readonly TextRecord[],
  what = "the scan",
): void {
  const length = Math.min(found.length, expected.length);
  let at = 0;
  while (at < length && found[at]![0] === expected[at]![0] && found[at]![1] === expected[at]![1]) {
    at++;
  }
  if (at === found.length && at === expected.length) return;
  const counts = `${found.length} records, expected ${expected.length}`;
  const [key, value] = found[at] ?? [];
  if (key !== undefined && key === expected[at]?.[0]) {
    assertText(value!, expected[at]![1], `${what}: ${counts}; the value of ${shown(key)}`);
  }
  assert.fail(
    `${what}: ${counts}; they differ from number ${at} on\n` +
      `  found     ${key === undefined ? "the end" : `the key ${shown(key)}`}\n` +
      `  expected  ${at < expected.length ? `the key ${shown(expected[at]![0])}` : "the end"}`,
  );
}

/** As `assertRecords`, but compares only the keys. */
export function assertKeys(
  found: readonly TextRecord[],
  expected: readonly string[],
  what?: string,
): void {
  assertRecords(
    found.map(([key]) => [key, ""]),
    expected.map((key) => [key, ""]),
    what,
  );
}

/**
 * Asserts that scans and `get` find exactly the model's records.
 * @param what names the store in a failure's message, such as "the reopened store"
 */
export async function assertHolds(store: Backend, model: Model, what: string): Promise<void> {
  for (const bucket of BUCKETS) {
    const expected = model.scan(bucket);
    assertRecords(await collectNow(store, bucket), expected, `${what}, bucket "${bucket}"`);
    for (const [key, value] of expected) {
      const found = store.get(bucket, latin1ToBytes(key));
      assertBytes(found, latin1ToBytes(value), `${what}: the value of ${shown(key)}`);
    }
  }
  for (const { bucket, key } of model.deletions) {
    if (model.get(bucket, key) !== undefined || store.get(bucket, key) === undefined) continue;
    assert.fail(`${what}: get finds the deleted key ${shown(bytesToLatin1(key))}`);
  }
}

/**
 * Asserts that `run` throws or rejects with a `BackendError`.
 * @param what names the call. A failure's message continues it with "must be refused".
 */
export async function assertRefused(
  what: string,
  run: () => unknown,
  code?: BackendErrorCode,
): Promise<void> {
  const wanted = `${what} must be refused with a BackendError${code ? ` "${code}"` : ""}`;
  let error: unknown;
  try {
    await run();
  } catch (thrown) {
    error = thrown;
  }
  if (error === undefined) assert.fail(`${wanted}, but it went well`);
  if (!(error instanceof BackendError)) assert.fail(`${wanted}, not with: ${firstLine(error)}`);
  if (code !== undefined && error.code !== code) {
    assert.fail(`${wanted}, not "${error.code}": ${firstLine(error)}`);
  }
}

/** The record that a put stores. */
export function textRecord({ key, value }: Op): TextRecord {
  return [bytesToLatin1(key), bytesToLatin1(value!)];
}

/** Replaces each number with "N", so that names like "000012.log" and "000015.log" become equal. */
export function withoutNumbers(text: string): string {
  return text.replace(/[\da-f]*\d[\da-f]*/gi, "N");
}

function firstLine(error: unknown): string {
  return String(error).split("\n", 1)[0]!;
}

const SHOWN_BYTES = 24;

/** Formats a few bytes as hex for a message, starting at the offset `from`. */
function shown(text: string, from = 0): string {
  if (text === "") return "nothing (0 bytes)";
  const part = text.slice(from, from + SHOWN_BYTES);
  const bytes = latin1ToBytes(part).toString("hex");
  if (part.length === text.length) return bytes;
  const isCut = from + SHOWN_BYTES < text.length;
  return `${from > 0 ? "…" : ""}${bytes}${isCut ? "…" : ""} (${text.length} bytes)`;
}
