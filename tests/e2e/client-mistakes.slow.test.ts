import { Client, compare } from "@kvorum/client";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { CHANNELS, type ClientTarget } from "../support/client-targets.ts";
import { startKvorum } from "../support/processes.ts";

/** What a program gets wrong fails that call, and no other. */

const INVALID = { code: "INVALID_ARGUMENT" };
const warnings: unknown[] = [];

describe.each(CHANNELS)("at $target", ({ start }) => {
  let node: ClientTarget;
  let client: Client;
  beforeAll(async () => {
    node = await start();
    client = node.open();
  });
  afterAll(async () => {
    client.close();
    await node.stop();
  });

  test("what can't be sent leaves the streams of watches and leases to the others", async () => {
    const bad = client.watch("a", { startRevision: Number.NaN }).changes();
    await expect(bad.next()).rejects.toMatchObject(INVALID);
    await expect(client.lease.keepAliveOnce(2n ** 63n)).rejects.toMatchObject(INVALID);
    await expect(client.kv.putJson("a", 1n)).rejects.toMatchObject(INVALID);
  });

  test("a wrong sign, comparison or access is named, with what to write", async () => {
    expect(() => compare.value("a", "==" as never, "b")).toThrow(/"==": write one of "=", "!="/);
    const handMade = { key: Buffer.from("a"), value: "b" } as never;
    await expect(client.kv.txn({ compare: [handMade] })).rejects.toThrow(/compare\[0\] is no comp/);
    const permission = { access: "rw" as never, key: "a" };
    await expect(client.auth.roleGrantPermission("r", permission)).rejects.toThrow(
      /"rw": write one/,
    );
  });

  test("a time-out that is no number, and a deletion with two ends, are refused", async () => {
    const refused = { code: "OPTIONS" };
    await expect(client.kv.get("a", { timeoutMs: Number.NaN })).rejects.toMatchObject(refused);
    const twoEnds = { fromKey: true, rangeEnd: "c" };
    await expect(client.kv.delete("a", twoEnds)).rejects.toMatchObject(refused);
  });

  test("a second read of a watcher takes the place of the first, with a warning", async () => {
    const warning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    onTestFinished(() => warning.mockRestore());
    const { header } = await client.kv.get("polled");
    await using watcher = client.watch("polled", { startRevision: header.revision + 1 });
    const first = watcher.changes().next();
    const second = watcher.changes().next();
    await client.kv.put("polled", "1");
    expect((await second).done).toBe(false);
    // A process gives each warning once.
    warnings.push(...warning.mock.calls);
    expect(String(warnings)).toContain("give each loop its own watcher");
    watcher.cancel();
    expect((await first).done).toBe(true);
  });

  test.each([null, false])("a signal that is %s is none", async (none) => {
    const options = { signal: none as never };
    await client.kv.put("a", "b", options);
    await (await client.lock("unbounded", options)).unlock();
    client.watch("a", options).cancel();
    expect((await client.kv.get("unbounded", { prefix: true, ...options })).count).toBe(0);
  });

  test("a watcher tells nothing more once it is cancelled", async () => {
    const { header } = await client.kv.put("w", "1");
    await client.kv.put("w", "2");
    const watcher = client.watch("w", { startRevision: header.revision });
    const changes = watcher.changes();
    expect((await changes.next()).done).toBe(false);
    watcher.cancel();
    expect((await changes.next()).done).toBe(true);
  });
});

test.each([undefined, 10_000])("a stream passes a dead endpoint, in %s ms", async (timeoutMs) => {
  const node = await startKvorum("memory");
  onTestFinished(async () => void (await node.stop()));
  await using two = new Client({ endpoints: [node.endpoint, `unix://${node.dataDir}/none`] });
  await two.kv.put("s", "");
  const firsts = [1, 2, 3, 4].map(() => two.kv.getStream("s", { timeoutMs }).next());
  for (const { value } of await Promise.all(firsts)) expect(value?.kvs).toHaveLength(1);
});
