import { BackendError } from "@kvorum/backends";
import { Status, type UnaryCall } from "@kvorum/grpc";
import { expect, test, vi } from "vitest";
import { MaintenanceService, type MaintenanceServiceOptions } from "./maintenance.js";

test.each([
  ["CLOSED", Status.UNAVAILABLE, /leader's snapshot, or stops: try again/, 0],
  ["IO", Status.UNKNOWN, /^of the engine$/, 1],
] as const)("an engine's error %s ends a call with %d", async (code, status, text, warnings) => {
  const warn = vi.fn();
  const options = {
    defragment: () => Promise.reject(new BackendError(code, "of the engine")),
    logger: { warn },
  };
  const service = new MaintenanceService(options as unknown as MaintenanceServiceOptions);
  const method = new Map(service.methods()).get("/etcdserverpb.Maintenance/Defragment");
  const fail = vi.fn();
  if (method?.kind === "unary") method.handle({ fail } as unknown as UnaryCall, Buffer.alloc(0));
  await expect.poll(() => fail.mock.calls).toEqual([[status, expect.stringMatching(text)]]);
  expect(warn).toHaveBeenCalledTimes(warnings);
});
