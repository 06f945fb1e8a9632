import { expect, test } from "vitest";
import { bytesToBase64 } from "../api/bytes.ts";
import { CallError, Code } from "../api/call-error.ts";
import type { RangeRequest, TxnRequest } from "../api/messages.ts";
import { parseTarget, RevertState } from "./revert-state.ts";

/** A store at revision 9 whose only key was deleted after revision 5, and which refuses writes. */
function setUp() {
  const writes: TxnRequest[] = [];
  const old = { key: bytesToBase64("/a/1"), mod_revision: "4", value: btoa("old") };
  const state = new RevertState({
    gateway: {
      async call<T>(_path: string, request: Partial<RangeRequest & TxnRequest>) {
        if (request.success !== undefined) {
          writes.push(request as TxnRequest);
          throw new CallError(Code.unavailable, "no leader");
        }
        const kvs = request.revision === "5" ? [old] : [];
        return { header: { revision: "9" }, kvs } as T;
      },
      async *watch() {},
    },
    diagnostics: {
      revisionAt: async () => ({ revision: 5, clockStepMs: 0 }),
    },
    onWritten: () => {},
  });
  state.prefix.value = "/a/";
  state.target.value = "10m";
  return { state, writes, old };
}

test("a plan for fields that have changed since can't be applied", async () => {
  const { state, writes } = setUp();
  const planning = state.plan();
  state.discard();
  await planning;
  await state.apply();
  expect([state.step.value.kind, writes]).toEqual(["idle", []]);
});

test("an interrupted revert is planned again by its revision, not by its time", async () => {
  const { state } = setUp();
  await state.plan();
  expect(state.step.value).toMatchObject({
    toRevision: 5,
    keys: { create: [{ key: "/a/1", values: { now: undefined, reverted: "old" } }] },
  });
  await state.apply();
  expect([state.step.value.kind, state.error.value?.message]).toEqual(["interrupted", "no leader"]);
  expect(state.target.value).toBe("5");
});

test("a plan is not applied if a restore has given its revisions other values", async () => {
  const { state, writes, old } = setUp();
  await state.plan();
  old.value = btoa("new");
  await state.apply();
  expect([state.error.value?.message, writes]).toEqual([expect.stringMatching(/restored/), []]);
});

test("a target is a revision, a duration, or a time in the browser's zone or its own", () => {
  const typed = [" 3,159", "1h30m", "2027-01-03 14:05", "2027-01-03T14:05:09+01:00"];
  expect(typed.map(parseTarget)).toEqual([
    { revision: 3_159 },
    { agoMs: 5_400_000 },
    { timeMs: new Date(2027, 0, 3, 14, 5).getTime() },
    { timeMs: Date.UTC(2027, 0, 3, 13, 5, 9) },
  ]);
});

test("a target takes kvorumctl's times, and its error says what is wrong with others", () => {
  const typed = ["2027-01-03 14:05 +0100", "2027-01-03 13:05 UTC", "@1798981500"];
  expect(typed.map(parseTarget)).toEqual(Array(3).fill({ timeMs: Date.UTC(2027, 0, 3, 13, 5) }));
  expect(parseTarget("1min")).toEqual({ agoMs: 60_000 });
  expect(() => parseTarget("2027-02-30 10:00")).toThrow("does not exist");
});

test.each(["", "0", "0m", "-3", "yesterday", "2027-01-03"])("the target %j is refused", (text) => {
  expect(() => parseTarget(text)).toThrow(`"${text}" is no revision or time`);
});
