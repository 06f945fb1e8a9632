import { expect, test } from "vitest";
import { EntryType } from "../types.ts";
import { FollowerProgress } from "./follower-progress.ts";

test("tiny entries count toward the bytes in flight with their object overhead", () => {
  const bounds = { inflightMessagesMax: 512, inflightBytesMax: 1_000, entryOverheadBytes: 200 };
  const progress = new FollowerProgress(2n, { next: 1, ...bounds });
  progress.becomeReplicate();
  for (let index = 1; !progress.paused; index++) {
    progress.sent([{ type: EntryType.Normal, term: 1, index, data: new Uint8Array(1) }], 0);
  }
  expect(progress.next).toBe(6);
});
