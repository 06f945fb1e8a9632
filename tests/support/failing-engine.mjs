import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { BackendError, loadEngine } from "@kvorum/backends";

const lmdb = await loadEngine("lmdb");

/**
 * LMDB, whose revisions can't be read as long as the file `damaged` stands beside its directory. With
 * `failed` there it has found that by itself, and does not even tell its size. With `unreadable` no
 * bucket has a single record to give. With `lossy` its scans find no revision, and no fault.
 */
export const engine = {
  name: "failing",
  capabilities: lmdb.capabilities,
  async open(options) {
    const backend = await lmdb.open(options);
    const isMarked = (mark) => existsSync(join(dirname(options.directory), mark));
    const check = (bucket, mark = "damaged") => {
      if (bucket !== "key" || !isMarked(mark)) return;
      throw new BackendError("CORRUPT", "some file is damaged");
    };
    const get = backend.get.bind(backend);
    backend.get = (bucket, key) => {
      check(bucket);
      check("key", "unreadable");
      return get(bucket, key);
    };
    const stat = backend.stat.bind(backend);
    backend.stat = () => {
      check("key", "failed");
      return stat();
    };
    const takeView = backend.view.bind(backend);
    backend.view = async () => {
      const view = await takeView();
      async function* scan(bucket, range) {
        check(bucket);
        if (bucket === "key" && isMarked("lossy")) return;
        yield* view.scan(bucket, range);
      }
      return { scan, close: () => view.close() };
    };
    return backend;
  },
};
