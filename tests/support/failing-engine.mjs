import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { BackendError, loadEngine } from "@kvorum/backends";

const lmdb = await loadEngine("lmdb");

/** LMDB, whose revisions can't be read as long as the file `damaged` stands beside its directory. */
export const engine = {
  name: "failing",
  capabilities: lmdb.capabilities,
  async open(options) {
    const backend = await lmdb.open(options);
    const check = (bucket) => {
      if (bucket !== "key" || !existsSync(join(dirname(options.directory), "damaged"))) return;
      throw new BackendError("CORRUPT", "some file is damaged");
    };
    const get = backend.get.bind(backend);
    backend.get = (bucket, key) => {
      check(bucket);
      return get(bucket, key);
    };
    const takeView = backend.view.bind(backend);
    backend.view = async () => {
      const view = await takeView();
      async function* scan(bucket, range) {
        check(bucket);
        yield* view.scan(bucket, range);
      }
      return { scan, close: () => view.close() };
    };
    return backend;
  },
};
