import type { FastBackend } from "@kvorum/backends";
import { createMemoryEngine } from "@kvorum/backends";
import { nodeClock } from "@kvorum/base/node";
import { expect, test } from "vitest";
import { limits } from "../limits.ts";
import { revisionKeySub } from "../record/revision-key.ts";
import { BufferedBackend } from "./buffered-backend.ts";

test("a long commit goes in parts to an engine that takes these, a short one as a list", async () => {
  const calls: string[] = [];
  const subs: number[] = [];
  let longestPart = 0;
  const backend: Partial<FastBackend> = {
    capabilities: createMemoryEngine().capabilities,
    commit: async (ops) => void calls.push(`list of ${ops.length}`),
    commitInParts: () => ({
      addRecords: () => expect.unreachable(),
      add(ops) {
        longestPart = Math.max(longestPart, ops.length);
        for (const { bucket, key } of ops) subs.push(bucket === "key" ? revisionKeySub(key) : -1);
      },
      commit: async () => void calls.push(`parts of ${subs.length}`),
    }),
    get: () => undefined,
    close: async () => {},
  };
  const store = new BufferedBackend({
    backend: backend as FastBackend,
    clock: nodeClock,
    beforeCommit: (put) => put("meta", Buffer.from("index"), Buffer.from("1")),
    onFault: (error) => expect.unreachable(String(error)),
  });
  const count = limits.commitSliceOps + 1;
  for (let sub = 0; sub < count; sub++) store.putRecord(2, sub, Buffer.from("k"), sub % 2 === 0);
  await store.flush();
  store.putRecord(3, 0, Buffer.from("k"), false);
  await store.close();
  expect(calls).toEqual([`parts of ${count + 1}`, "list of 2"]);
  expect(longestPart).toBe(limits.commitPartOps);
  expect(subs).toEqual([...Array.from({ length: count }, (_, sub) => sub), -1]);
});
