import { expect, test } from "vitest";
import { type ApiErrorName, apiErrorName, apiErrorText } from "./errors.ts";

test("an error is known by its text", () => {
  const names: ApiErrorName[] = ["compacted", "futureRevision", "leaseNotFound", "notLeader"];
  for (const name of names) expect(apiErrorName(apiErrorText(name))).toBe(name);
  expect(apiErrorName("connection refused")).toBeUndefined();
});
