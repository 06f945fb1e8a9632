import { expect, test } from "vitest";
import { bytesToBase64 } from "../api/bytes.js";
import { CallError, Code } from "../api/call-error.js";
import type { RangeRequest, TxnRequest } from "../api/messages.js";
import { RevertState } from "./revert-state.js";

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
