import { nodeClock } from "@kvorum/base/node";
import { expect, test } from "vitest";
import { Archive } from "../archive.ts";
import type { Target } from "./target.ts";

/** Lists the names at every depth and in order, as `Archive.list` does. */
export async function namesIn(
  target: Target,
  { prefix, after }: { readonly prefix: string; readonly after?: string },
): Promise<string[]> {
  const archive = new Archive({ target, key: undefined, clock: nodeClock });
  const names: string[] = [];
  for await (const { name } of archive.list(prefix, after)) names.push(name);
  return names;
}

/**
 * Registers the tests that every target must pass.
 * @param open creates an empty target
 */
export function testTarget(open: () => Promise<Target>): void {
  test("an object is created once, read, and removed", async () => {
    const target = await open();
    expect(await target.read("a/b")).toBeUndefined();
    expect(await target.create("a/b", Buffer.from("first"))).toBe("created");
    expect(await target.create("a/b", Buffer.from("second"))).toBe("exists");
    expect(Buffer.from((await target.read("a/b"))!).toString()).toBe("first");
    for await (const listed of target.list({ prefix: "a/" })) {
      expect(listed).toEqual({ name: "a/b", sizeBytes: 5 });
    }
    expect([await target.sizeOf("a/b"), await target.sizeOf("a/c")]).toEqual([5, undefined]);
    await target.remove("a/b");
    await target.remove("a/b");
    expect(await namesIn(target, { prefix: "" })).toEqual([]);
    expect(await target.create("a/b", Buffer.from("third"))).toBe("created");
  });

  test("objects are listed in order, by prefix and after a name", async () => {
    const target = await open();
    const names = ["a/1/x", "a/1/y", "a/2/x", "a/2/y", "a/3/x", "ab/x", "b"];
    for (const name of names.toReversed()) await target.create(name, Buffer.from(name));
    const list = (prefix: string, after?: string) =>
      namesIn(target, { prefix, ...(after && { after }) });
    expect(await list("")).toEqual(names);
    expect(await list("a")).toEqual(names.slice(0, 6));
    expect(await list("a/")).toEqual(names.slice(0, 5));
    expect(await list("a/2/x")).toEqual(["a/2/x"]);
    expect(await list("c/")).toEqual([]);
    expect(await list("a/", "a/1/y")).toEqual(names.slice(2, 5));
    expect(await list("a/", "a/2/x")).toEqual(names.slice(3, 5));
    expect(await list("a/2/", "a/2/w")).toEqual(names.slice(2, 4));
  });
}
