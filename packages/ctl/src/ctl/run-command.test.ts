import { expect, test } from "vitest";
import type { CtlContext } from "./context.ts";
import { runCommand } from "./run-command.ts";

test("a value that can't be an environment variable fails the command", async () => {
  const context = { io: { env: {}, stdout: {}, stderr: {} } } as CtlContext;
  const variables = { ETCD_WATCH_VALUE: "v".repeat(4_000_000) };
  expect(await runCommand(context, [process.execPath, "-v"], variables)).toEqual({
    text: expect.stringContaining("argument list too long"),
    exitCode: 1,
  });
});
