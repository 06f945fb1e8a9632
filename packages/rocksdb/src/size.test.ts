import { expect, test } from "vitest";
import type { Database } from "./database.ts";
import { sizeOf } from "./size.ts";

test("what deleted values occupy is estimated by their share, in whole bytes", () => {
  const key = {
    getDBIntProperty: (name: string) => (name === "rocksdb.live-blob-file-size" ? 1_000 : 0),
    getDBProperty: () => "# entries=4; # deletions=1",
  };
  const size = sizeOf({ key } as unknown as Database);
  expect(size).toEqual({ sizeBytes: 1_000, sizeInUseBytes: 667 });
});
