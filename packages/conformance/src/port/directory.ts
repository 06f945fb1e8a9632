import { existsSync } from "node:fs";
import { cp, mkdir, rename } from "node:fs/promises";
import { join } from "node:path";
import type { Engine } from "@kvorum/backends";
import { messageOf } from "@kvorum/base";
import type { ConformanceContext } from "../context.ts";
import { assertHolds } from "./assertions.ts";
import { generation, Model, mixedOps } from "./model.ts";

export function testRename(context: ConformanceContext): void {
  context.test("a closed store's directory may be renamed", async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    const model = new Model();
    let parent = directory;
    let store = await engine.open({ directory: join(parent, "db") });
    for (const [number, name] of ["db", "db-1"].entries()) {
      await model.commit(store, mixedOps(2 * number));
      await store.defragment(() => {});
      await model.commit(store, mixedOps(2 * number + 1));
      await store.close();
      const from = join(parent, name);
      if (!existsSync(from)) context.cannotCheck("the engine did not create its directory");
      parent = `${directory} moved ${number}`;
      await mkdir(parent);
      const to = join(parent, `db-${number + 1}`);
      await rename(from, to);
      store = await engine.open({ directory: to });
      await assertHolds(store, model, "the store in its renamed directory");
    }
  });
}

/**
 * Skips the running check unless the store keeps all of its data in its directory. Otherwise a
 * power cut or a corrupt file there would prove nothing. The test copies the directory, changes the
 * original, and expects the old data in the copy.
 */
export async function requireDataInDirectory(
  context: ConformanceContext,
  engine: Engine,
  directory: string,
): Promise<void> {
  const original = `${directory}-original`;
  const copy = `${directory}-copy`;
  const model = new Model();
  let store = await engine.open({ directory: original });
  await model.commit(store, generation(1, 100));
  await store.close();
  if (!existsSync(original)) context.cannotCheck("the engine did not create its directory");
  await cp(original, copy, { recursive: true, verbatimSymlinks: true });
  store = await engine.open({ directory: original });
  await store.commit(generation(2, 100));
  await store.close();
  try {
    store = await engine.open({ directory: copy });
    await assertHolds(store, model, "a copy of it").finally(() => store.close());
  } catch (error) {
    const [reason] = messageOf(error).split("\n", 1);
    context.cannotCheck(`the data seems to lie outside the store's directory (${reason})`);
  }
}
