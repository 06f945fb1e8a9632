import { expect, test } from "vitest";
import { cleanUpAfter } from "./clean-up-after.ts";

const failing = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }));

test("the first error is kept, and mentions a failed removal", async () => {
  const error = new Error("disk full");
  expect(await cleanUpAfter(error, async () => {})).toBe(error);
  expect(await cleanUpAfter(error, failing("ENOENT"))).toHaveProperty("message", "disk full");
  expect(await cleanUpAfter(error, failing("EIO"))).toBe(error);
  expect(error.message).toBe("disk full (and its files could not be removed: EIO)");
});
