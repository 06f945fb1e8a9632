import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import type { Op, View } from "../../../port/port.ts";
import { VIEWS_MAX } from "../../../shared/limits.ts";
import { engine } from "../engine.ts";

const parent = scratchDirectory("lmdb-views");
const key = Buffer.from("k");
const put = (value: string): Op => ({ bucket: "key", key, value: Buffer.from(value) });

test("views of more commits than LMDB's default reader slots block no read or commit", async () => {
  const store = await engine.open({ directory: join(parent, "commits") });
  const views: View[] = [];
  for (let i = 0; i < 150; i++) {
    await store.commit([put(`${i}`)]);
    views.push(await store.view());
    expect(Buffer.from(store.get("key", key)!).toString()).toBe(`${i}`);
  }
  for await (const { values } of views[0]!.scan("key")) {
    expect(Buffer.from(values[0]!).toString()).toBe("0");
  }
  for (const view of views) await view.close();
  await store.close();
});

test("a view beyond the limit waits until another one is closed", async () => {
  const store = await engine.open({ directory: join(parent, "limit") });
  await store.commit([put("v")]);
  const views = await Promise.all(Array.from({ length: VIEWS_MAX }, () => store.view()));
  let isOpen = false;
  const late = store.view().then((view) => {
    isOpen = true;
    return view;
  });
  await store.commit([put("w")]);
  expect(Buffer.from(store.get("key", key)!).toString()).toBe("w");
  expect(isOpen).toBe(false);
  await views.pop()!.close();
  await (await late).close();
  await store.close();
});
