import { describe, expect, it } from "vitest";
import type { V2Event } from "./event.ts";
import { v2Limits } from "./limits.ts";
import { V2Error } from "./v2-error.ts";
import { Watchers } from "./watchers.ts";

function setOf(key: string, index: number): V2Event {
  return { action: "set", node: { key, value: "1", modifiedIndex: index, createdIndex: index } };
}

/** The indexes that a watch was given. */
function watched(watchers: Watchers, request: Partial<Parameters<Watchers["watch"]>[0]>) {
  const indexes: number[] = [];
  const whole = { path: "/a", recursive: false, stream: true, since: 0, ...request };
  const stop = watchers.watch(whole, 0, ({ node }) => indexes.push(node.modifiedIndex!));
  return { indexes, stop };
}

describe("watches", () => {
  it("see their key, and with `recursive` what is below it and not hidden", () => {
    const watchers = new Watchers();
    const key = watched(watchers, {});
    const below = watched(watchers, { recursive: true });
    const root = watched(watchers, { path: "", recursive: true, stream: false });
    const keys = ["/ab", "/a", "/a/b", "/a/_b", "/a/_b/c"];
    for (const [at, path] of keys.entries()) watchers.add(setOf(path, at + 1), []);
    expect([key.indexes, below.indexes, root.indexes]).toEqual([[2], [2, 3], [1]]);
    expect(watchers.count).toBe(2);
    key.stop();
    below.stop();
    expect(watchers.count).toBe(0);
  });

  it("of a key are told once when its directory goes", () => {
    const watchers = new Watchers();
    const inside = watched(watchers, { path: "/a/b" });
    const above = watched(watchers, { recursive: true });
    const node = { key: "/a", dir: true, modifiedIndex: 1, createdIndex: 1 } as const;
    watchers.add({ action: "delete", node, prevNode: node }, ["/a/b", "/a"]);
    expect([inside.indexes, above.indexes]).toEqual([[1], [1]]);
  });

  it("begin in the past as far as it is kept", () => {
    const watchers = new Watchers();
    const last = v2Limits.historyEvents + 5;
    for (let index = 1; index <= last; index++) watchers.add(setOf("/a", index), []);
    expect(watched(watchers, { since: last - 1 }).indexes).toEqual([last - 1, last]);
    expect(watched(watchers, { since: last - 1, stream: false }).indexes).toEqual([last - 1]);
    expect(watched(watchers, { since: 6, stream: false }).indexes).toEqual([6]);
    const tooOld = () => watched(watchers, { since: 5 });
    expect(tooOld).toThrow(new V2Error(401, "the requested history has been cleared [6/5]"));
  });
});

it("large changes are forgotten earlier", () => {
  const watchers = new Watchers();
  const value = "x".repeat(v2Limits.historyCharactersMax / 4);
  for (let index = 1; index <= 10; index++) {
    const event = setOf("/a", index);
    watchers.add({ ...event, node: { ...event.node, value } }, []);
  }
  expect(watched(watchers, { since: 8 }).indexes).toEqual([8, 9, 10]);
  expect(() => watched(watchers, { since: 7 })).toThrow(V2Error);
});
