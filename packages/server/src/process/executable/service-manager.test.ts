import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { DgramSocket } from "node-unix-socket";
import { expect, test, vi } from "vitest";
import type { Logger } from "../../shared/observe/logger.ts";
import { openServiceManager } from "./service-manager.ts";

const directory = scratchDirectory("notify");

function fakeLogger() {
  const write = vi.fn();
  const logger: Logger = { debug: write, info: write, warn: write, error: write, fatal: write };
  return { logger, messages: () => write.mock.calls.map(([message]) => message) };
}

test("the service manager is notified of each state", async () => {
  const path = join(directory, "notify");
  const manager = new DgramSocket();
  manager.bind(path);
  const heard = new Promise((resolve) => manager.once("data", (data) => resolve(String(data))));
  const { logger, messages } = fakeLogger();
  const notify = await openServiceManager(path, logger);
  await notify("READY=1");
  expect(await heard).toBe("READY=1");
  expect(messages()).toEqual(["notifying init daemon", "successfully notified init daemon"]);
  manager.close();
});

test.each([join(directory, "nobody"), "@kvorum-test/nobody"])(
  "a failure to notify a service manager at %s is logged",
  async (address) => {
    const { logger, messages } = fakeLogger();
    await (await openServiceManager(address, logger))("READY=1");
    expect(messages().at(-1)).toBe("failed to notify systemd for readiness");
  },
);

test("without a service manager nothing is sent", async () => {
  const { logger, messages } = fakeLogger();
  await (await openServiceManager(undefined, logger))("READY=1");
  expect(messages()).toEqual([]);
});
