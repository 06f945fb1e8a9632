import { parentPort, workerData } from "node:worker_threads";
import { assert } from "@kvorum/base";
import { serveCommits } from "../../../shared/commit/serve-commits.ts";
import { type Connection, openConnection } from "../connection.ts";
import type { WriterData } from "../messages.ts";
import { prepareTables } from "../tables.ts";
import { openPackedWriter, type PackedWriter } from "./table-writer.ts";

/** The commit thread of an `UnsyncedStore`, which syncs the pages itself. */
const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const { file, values } = workerData as WriterData;

let connection: Connection | undefined;
let write: PackedWriter | undefined;

serveCommits<"open", undefined>(port, file, {
  work() {
    connection = openConnection(file, { isDurable: false });
    prepareTables(connection);
    write = connection.transaction(openPackedWriter(connection, values));
  },
  commit(packed) {
    assert(write !== undefined, "the store is opened before its first commit");
    write(packed);
  },
  close: () => connection?.close(),
});
