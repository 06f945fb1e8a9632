import { expect, test } from "vitest";
import { CallError, Code } from "../api/call-error.ts";
import { GuardedWrites } from "../api/guarded-writes.ts";
import type { TxnRequest, TxnResponse, WireKeyValue } from "../api/messages.ts";
import type { KeyValue } from "../api/store.ts";
import { Draft } from "./draft.ts";

const seen: KeyValue = {
  key: "k",
  value: "old",
  createRevision: 3,
  modRevision: 5,
  version: 2,
  lease: "0",
};

/**
 * Writes to a cluster that has `first`, and gives these responses, one after the other. A plain read
 * takes none of them, and finds the key as the last transaction found or left it.
 */
function writesOf(first: KeyValue | string, ...outcomes: readonly (object | CallError)[]) {
  const requests: unknown[] = [];
  let stored: WireKeyValue | undefined =
    typeof first === "string"
      ? undefined
      : { value: btoa(first.value), mod_revision: `${first.modRevision}`, lease: first.lease };
  const writes = new GuardedWrites({
    async call<T>(path: string, request: object): Promise<T> {
      if (path === "kv/range") return { kvs: stored && [{ key: "aw==", ...stored }] } as T;
      const outcome = outcomes[requests.push(request) - 1];
      if (outcome instanceof CallError) throw outcome;
      if (path === "kv/txn") {
        const { succeeded, header, responses } = outcome as TxnResponse;
        stored = succeeded
          ? { ...putOf(request), mod_revision: header?.revision ?? "0" }
          : responses?.[0]?.response_range?.kvs?.[0];
      }
      return outcome as T;
    },
  });
  return { writes, requests };
}

const putOf = (request: unknown) => (request as TxnRequest).success[0]?.request_put;
const compared = (revision: string) =>
  expect.objectContaining({ compare: [expect.objectContaining({ mod_revision: revision })] });

test("a concurrent change is kept, and replaced only by a user who has seen it", async () => {
  const theirs = { key: "aw==", value: "bmV3", mod_revision: "8", version: "3" };
  const { writes, requests } = writesOf(
    seen,
    { responses: [{ response_range: { kvs: [theirs] } }] },
    { succeeded: true },
  );
  const draft = new Draft(writes, seen, seen.value);
  draft.text.value = "mine";
  expect(await draft.save()).toBe(false);
  expect(draft.conflict.value).toMatchObject({ value: "new", modRevision: 8 });
  expect(draft.text.value).toBe("mine");
  draft.accept();
  expect(await draft.save()).toBe(true);
  expect(requests).toEqual([compared("5"), compared("8")]);
});

test("what was typed outlives a call that fails", async () => {
  const { writes } = writesOf(seen, new CallError(Code.unreachable, "no route"), {
    succeeded: true,
  });
  const draft = new Draft(writes, seen, seen.value);
  draft.text.value = "mine";
  expect(await draft.save()).toBe(false);
  expect(draft.error.value?.message).toBe("no route");
  expect(draft.text.value).toBe("mine");
  expect(await draft.save()).toBe(true);
  expect(draft.error.value).toBeUndefined();
});

test("bytes that are no text are written as digits, and saved only as such", async () => {
  const binary = { ...seen, value: "\xff\x00" };
  const { writes, requests } = writesOf(binary, { succeeded: true });
  const draft = new Draft(writes, binary, binary.value);
  expect(draft.text.value).toBe("ff 00");
  draft.text.value = "ff 0";
  expect(await draft.save()).toBe(false);
  expect(requests).toEqual([]);
  draft.text.value = "ff 01";
  expect(await draft.save()).toBe(true);
  expect(JSON.stringify(requests)).toContain('"value":"/wE="');
});

test("a new key that was there already keeps its time to live, and may get another name", async () => {
  const there = { responses: [{ response_range: { kvs: [{ key: "aw==", mod_revision: "8" }] } }] };
  const refused = [{ ID: "1" }, there, {}];
  const { writes, requests } = writesOf("k", ...refused, { ID: "2" }, { succeeded: true });
  const draft = new Draft(writes, "k", "");
  draft.ttlSeconds.value = "60";
  await draft.save();
  draft.goOnEditing();
  expect([draft.seen.value, draft.conflict.value]).toEqual([undefined, undefined]);
  await draft.save();
  draft.accept();
  expect(await draft.save()).toBe(true);
  expect(requests.at(-1)).toMatchObject({ success: [{ request_put: { lease: "2" } }] });
});

test("what is typed during a save stays, as a change of what was saved", async () => {
  const saved = { succeeded: true, header: { revision: "9" } };
  const { writes, requests } = writesOf(seen, saved, saved);
  const draft = new Draft(writes, seen, "mine");
  const saving = draft.save();
  draft.text.value = "mine, and more";
  expect([await saving, draft.isChanged.value]).toEqual([false, true]);
  expect(await draft.save()).toBe(true);
  expect(requests).toEqual([compared("5"), compared("9")]);
});

const lost = new CallError(Code.unreachable, "no response");

/** The response to a write that finds the key with this value, at revision 8. */
function found(value: string) {
  const kv = { key: "aw==", value: btoa(value), mod_revision: "8", version: "3" };
  return { responses: [{ response_range: { kvs: [kv] } }] };
}

test.each([
  { what: "a change", from: seen },
  { what: "a new key", from: "k" },
])("$what whose response was lost counts as saved at the next try", async ({ from }) => {
  const draft = new Draft(writesOf(from, lost, found("mine")).writes, from, "mine");
  await draft.save();
  expect([await draft.save(), draft.conflict.value]).toEqual([true, undefined]);
});

test("what is typed after a response was lost replaces what that call saved", async () => {
  const { writes, requests } = writesOf(seen, lost, found("mine"), { succeeded: true });
  const draft = new Draft(writes, seen, "mine");
  await draft.save();
  draft.text.value = "mine, and more";
  expect(await draft.save()).toBe(true);
  expect(requests).toEqual([compared("5"), compared("5"), compared("8")]);
});

test("another value is a conflict although a response was lost", async () => {
  const draft = new Draft(writesOf(seen, lost, found("theirs")).writes, seen, "mine");
  await draft.save();
  expect(await draft.save()).toBe(false);
  expect(draft.conflict.value).toMatchObject({ value: "theirs" });
});

test("a key without the lease that was asked for is not that of a lost call", async () => {
  const { writes } = writesOf("k", { ID: "1" }, lost, { ID: "2" }, found("mine"), {});
  const draft = new Draft(writes, "k", "mine");
  draft.ttlSeconds.value = "60";
  await draft.save();
  expect(await draft.save()).toBe(false);
  expect(draft.conflict.value).toMatchObject({ value: "mine" });
});

const noLease = new CallError(Code.notFound, "etcdserver: requested lease not found");

test("a key that was deleted meanwhile gets its lease back, or nothing is saved at first", async () => {
  const leased = { ...seen, lease: "7" };
  const { writes, requests } = writesOf(leased, {}, noLease, { succeeded: true });
  const draft = new Draft(writes, leased, "mine");
  await draft.save();
  draft.accept();
  expect(await draft.save()).toBe(false);
  expect(draft.leaseToRestore).toEqual({ id: "7", hasEnded: true });
  expect(await draft.save()).toBe(true);
  expect(requests.map((request) => putOf(request)?.lease)).toEqual([undefined, "7", undefined]);
});

test("an old version's lease replaces no lease, and a conflict does not revoke it", async () => {
  const leased = { key: "aw==", mod_revision: "8", lease: "9" };
  const conflict = { responses: [{ response_range: { kvs: [leased] } }] };
  const { writes, requests } = writesOf(seen, conflict, { succeeded: true });
  const draft = new Draft(writes, seen, "older");
  draft.formerLease.value = { id: "7", hasEnded: false };
  await draft.save();
  draft.accept();
  await draft.save();
  expect(requests.map(putOf)).toMatchObject([{ lease: "7" }, { ignore_lease: true }]);
});

test("a new key that never expires does not take the lease of the key that it overwrites", async () => {
  const { writes, requests } = writesOf({ ...seen, lease: "9" }, { succeeded: true });
  const draft = new Draft(writes, "k", "mine");
  await draft.save();
  draft.accept();
  expect(await draft.save()).toBe(true);
  expect(requests.map(putOf)).toEqual([{ key: "aw==", value: btoa("mine") }]);
});

test.each([
  { error: new CallError(Code.permissionDenied, "permission denied"), revoked: [{ ID: "1" }] },
  { error: new CallError(Code.invalidArgument, "request is too large"), revoked: [{ ID: "1" }] },
  // The put may still be applied, and its key would go with the lease.
  { error: lost, revoked: [] },
])("only a refused save revokes its lease: $error.message", async ({ error, revoked }) => {
  const { writes, requests } = writesOf("k", { ID: "1" }, error, {});
  const draft = new Draft(writes, "k", "mine");
  draft.ttlSeconds.value = "60";
  await draft.save();
  expect([draft.error.value, requests.slice(2)]).toEqual([error, revoked]);
});

test.each([{ value: "restored" }, { lease: "9" }])(
  "after a restore, the same revision with %o is a conflict for a save and a delete",
  async (other) => {
    const { writes, requests } = writesOf({ ...seen, ...other });
    const draft = new Draft(writes, seen, "mine");
    expect(await draft.save()).toBe(false);
    expect(draft.conflict.value).toMatchObject(other);
    expect(await writes.delete(seen)).toMatchObject({ isDone: false, current: other });
    expect(requests).toEqual([]);
  },
);
