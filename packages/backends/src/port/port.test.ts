import { expect, test } from "vitest";
import { BackendError } from "./port.ts";

test("a BackendError from another copy of the package is recognized", () => {
  class Other extends Error {
    override readonly name = "BackendError";
    readonly code = "NO_SPACE";
  }
  expect(new Other("full")).toBeInstanceOf(BackendError);
  expect(new BackendError("IO", "broken")).toBeInstanceOf(BackendError);
  const system = Object.assign(new Error("full"), { code: "ENOSPC" });
  for (const other of [system, { name: "BackendError", code: "IO" }, undefined]) {
    expect(other instanceof BackendError).toBe(false);
  }
});
