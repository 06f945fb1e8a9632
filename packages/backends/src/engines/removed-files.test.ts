import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { loadEngine } from "./load-engine.ts";

// Their threads open the files by name when they are first needed.
test.each(["lmdb", "sqlite"])(
  "%s makes no new store where its files were removed",
  async (name) => {
    const directory = scratchDirectory("removed");
    const engine = await loadEngine(name);
    const put = (key: string) =>
      [{ bucket: "meta", key: Buffer.from(key), value: Buffer.alloc(1) }] as const;
    const first = await engine.open({ directory });
    await first.commit(put("old"));
    await first.close();

    const backend = await engine.open({ directory });
    for (const file of readdirSync(directory)) rmSync(join(directory, file));
    // Each fails, or uses the files that it had open: a next start must not find the commit alone.
    await Promise.allSettled([
      backend.commit(put("new")),
      backend.view().then((view) => view.close()),
    ]);
    await Promise.allSettled([backend.close()]);
    expect(readdirSync(directory).filter((file) => /\.(mdb|sqlite)$/.test(file))).toEqual([]);
  },
);

test("lmdb names the file when its directory is gone", async () => {
  const directory = scratchDirectory("removed");
  const backend = await (await loadEngine("lmdb")).open({ directory });
  onTestFinished(() => backend.close());
  rmSync(directory, { recursive: true });
  const put = { bucket: "meta", key: Buffer.from("k"), value: Buffer.alloc(1) } as const;
  await expect(backend.commit([put])).rejects.toMatchObject({
    code: "IO",
    message: expect.stringMatching(/data\.000001\.mdb: .*no such file/),
  });
});
