import { expect, test } from "vitest";
import { decodeConfState } from "./conf-state.ts";
import { MessageWriter } from "./message-writer.ts";

test("a packed list may have more ids than a call has arguments", () => {
  const bytes = new MessageWriter().uint64(1, 7n).bytes(1, Buffer.alloc(500_000, 1)).finish();
  const { voters } = decodeConfState(bytes);
  expect([voters.length, voters[0], voters.at(-1)]).toEqual([500_001, 7n, 1n]);
});
