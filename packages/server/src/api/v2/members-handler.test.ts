import { expect, test } from "vitest";
import type { V2Access } from "./access.ts";
import type { Exchange } from "./exchange.ts";
import { serveMembers } from "./members-handler.ts";

test("a member that is behind removes one that was added meanwhile", async () => {
  const removed: bigint[] = [];
  const access = {
    standing: () => ({ isAuthEnabled: false }),
    members: async (options?: { linearizable: boolean }) =>
      options?.linearizable ? [{ ID: 0xabn }] : [],
    removeMember: async (id: bigint) => void removed.push(id),
  };
  const response = { setHeader() {}, writeHead() {}, end() {} };
  const exchange = { method: "DELETE", path: "/v2/members/ab", response };
  await serveMembers(access as unknown as V2Access, exchange as unknown as Exchange);
  expect(removed).toEqual([0xabn]);
});
