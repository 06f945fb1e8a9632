import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const CHANGES_FILES =
  /^(appendFile|copyFile|f?(data)?sync|f?truncate|link|rename|rm|unlink|write(File|v)?)(Sync)?$/;

/**
 * Calls `before` ahead of each call to node:fs in this thread that changes a file. A kill from
 * outside hardly ever lands between two such calls, for example a removal and a rename. This
 * patches Node's own modules, so it is only for a process that is about to be killed.
 */
export async function interceptFileCalls(before: () => void): Promise<void> {
  const handle = await fs.promises.open(process.execPath);
  await handle.close();
  for (const owner of [fs, fs.promises, Object.getPrototypeOf(handle)]) {
    for (const name of Object.getOwnPropertyNames(owner)) {
      if (!CHANGES_FILES.test(name)) continue;
      owner[name] = new Proxy(owner[name], {
        apply(target, self, args) {
          before();
          return Reflect.apply(target, self, args);
        },
      });
    }
  }
  syncBuiltinESMExports();
}
