import { expect, test } from "vitest";
import { CallError, Code } from "./call-error.ts";
import { Diagnostics } from "./diagnostics.ts";
import type { CallOptions } from "./gateway.ts";

test("behind kvorumctl, calls stay with one member of Kvorum until it is gone", async () => {
  const found = ["1", "2"];
  const asked: (string | undefined)[] = [];
  const gateway = {
    host: async <T>() => ({ memberId: found.shift() }) as T,
    async call<T>(_path: string, _request: object, { member }: CallOptions = {}) {
      if (asked.push(member) === 2) throw new CallError(Code.unavailable, "down");
      return { times_ms: ["0", "5000"] } as T;
    },
  };
  const diagnostics = new Diagnostics(gateway, async () => "kvorumctl");
  expect(await diagnostics.times([1, 2])).toEqual([undefined, 5_000]);
  await expect(diagnostics.times([1])).rejects.toThrow("down");
  await diagnostics.times([1]);
  expect(asked).toEqual(["1", "1", "2"]);
});
