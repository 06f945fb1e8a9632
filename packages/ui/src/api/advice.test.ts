import { expect, test } from "vitest";
import { failureText } from "./advice.ts";
import { CallError, Code } from "./call-error.ts";

test.each([
  ["etcdserver: too many requests", "Wait a moment"],
  ['the prefix "/a/" has a limit of 9 bytes: 9 are in use', "Delete keys under it"],
  ['too many leases: client "ana" may have 1 at this member', "ask for a higher limit"],
  ['too many watches: client "ana" may have 1 at this member', "ask for a higher limit"],
  ["etcdserver: corrupt cluster", "Resolve the alarm"],
  ["etcdserver: too many operations in txn request", "Correct the request"],
])("the advice for %j is %j", (message, remedy) => {
  expect(failureText(new CallError(Code.resourceExhausted, message))).toContain(remedy);
});
