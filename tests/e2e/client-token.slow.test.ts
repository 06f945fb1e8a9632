import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test } from "vitest";
import { CHANNELS } from "../support/client-targets.ts";

test.each(CHANNELS)("streams at $target get a new token, and older watchers go on", async (at) => {
  const node = await at.start();
  onTestFinished(() => node.stop().then(() => {}));
  const auth = { username: "root", password: "pw" };
  await using client = node.open({ auth });
  await client.auth.userAdd("root", "pw");
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
  const nextKey = async (watcher: ReturnType<Client["watch"]>) => {
    for await (const { events } of watcher)
      if (events.length > 0) return String(events[0]!.kv?.key);
    return undefined;
  };
  const { header } = await client.kv.put("first", "");
  const watch = (key: string, startRevision: number) =>
    nextKey(client.watch(key, { startRevision }));
  const quiet = client.watch("quiet")[Symbol.asyncIterator]().next();
  const earlier = watch("a", header.revision);
  expect(await watch("first", header.revision)).toBe("first");
  await client.kv.put("first", "");
  const { revision } = (await client.kv.put("first", "")).header;
  await client.kv.compact(revision);
  // That ends the user's tokens, also that of the stream.
  await client.auth.userChangePassword("root", "pw");
  const later = watch("b", revision);
  await client.kv.put("a", "");
  await client.kv.put("b", "");
  expect(await Promise.all([earlier, later])).toEqual(["a", "b"]);
  const newest = client.watch("b", { startRevision: revision });
  await newest[Symbol.asyncIterator]().next();
  newest.requestProgress();
  expect((await quiet).value).toMatchObject({ events: [] });
  await client.auth.userChangePassword("root", "pw");
  let bytes = 0;
  for await (const { blob } of client.maintenance.snapshot()) bytes += blob.length;
  expect(bytes).toBeGreaterThan(0);
});

test("locks and observers of a client with a password outlast auth enable", async () => {
  await using node = await startEmbedded({ backend: "memory", flags: { "bcrypt-cost": "4" } });
  const auth = { username: "root", password: "pw" };
  await using client = new Client({ endpoints: node.endpoints, auth });
  const held = await client.lock("l");
  const waiting = client.lock("l");
  const leading = client.election("e").observe().next();
  const watchers = async () => {
    const exposition = await (await fetch(`http://${node.endpoints[0]}/metrics`)).text();
    return Number(/^etcd_debugging_mvcc_watcher_total (.*)$/m.exec(exposition)?.[1]);
  };
  await expect.poll(watchers).toBe(3);
  await client.auth.userAdd("root", "pw");
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
  await client.election("e").campaign("v");
  expect(String((await leading).value?.kv.value)).toBe("v");
  // Now the leader watches, and the observer waits for its reader.
  await expect.poll(watchers).toBe(3);
  expect(held.isHeld).toBe(true);
  await held.unlock();
  expect((await waiting).isHeld).toBe(true);
});

test.each(CHANNELS)("a denied watch at $target fails as a denied get does", async (at) => {
  const node = await at.start();
  onTestFinished(() => node.stop().then(() => {}));
  await using anybody = node.open();
  for (const name of ["root", "ann"]) await anybody.auth.userAdd(name, "pw");
  await anybody.auth.userGrantRole("root", "root");
  await anybody.auth.roleAdd("reader");
  await anybody.auth.roleGrantPermission("reader", { access: "read", key: "hers" });
  await anybody.auth.userGrantRole("ann", "reader");
  await anybody.auth.enable();
  await using ann = node.open({ auth: { username: "ann", password: "pw" } });
  const denied = { code: "PERMISSION_DENIED", refusal: "permissionDenied" };
  expect((await ann.kv.get("hers")).count).toBe(0);
  await expect(ann.kv.get("other")).rejects.toMatchObject(denied);
  await expect(ann.kv.put("hers", "")).rejects.toMatchObject(denied);
  await expect(ann.watch("other").changes().next()).rejects.toMatchObject(denied);
  await expect(anybody.kv.get("hers")).rejects.toMatchObject({ refusal: "userEmpty" });
});
