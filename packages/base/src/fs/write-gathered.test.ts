import { randomBytes } from "node:crypto";
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { GATHERED_WRITE_BYTES, writeGathered } from "./write-gathered.ts";

const content = randomBytes(3.5 * GATHERED_WRITE_BYTES);

async function* piecesOf(size: number, failure?: Error): AsyncGenerator<Buffer> {
  for (let at = 0; at < content.length; at += size) yield content.subarray(at, at + size);
  if (failure !== undefined) throw failure;
}

/** It takes the bytes a turn later, as one on a disk does. */
function slowFile(failsAt = -1) {
  const file = {
    bytes: Buffer.alloc(content.length),
    writes: 0,
    async write(bytes: Uint8Array, position: number) {
      await turn();
      if (file.writes++ === failsAt) throw new Error("ENOSPC");
      file.bytes.set(bytes, position);
    },
  };
  return file;
}

test.each([1_000, 32_768, content.length])("pieces of %i bytes take few writes", async (size) => {
  const file = slowFile();
  await writeGathered(file, piecesOf(size));
  expect([file.bytes.equals(content), file.writes]).toEqual([true, 4]);
});

test.each([0, 2, 3])("a failure of write %i is reported", async (failsAt) => {
  await expect(writeGathered(slowFile(failsAt), piecesOf(1_000))).rejects.toThrow("ENOSPC");
});

test("when the sender goes away, the write in flight is awaited", async () => {
  const file = slowFile();
  await expect(writeGathered(file, piecesOf(1_000, new Error("gone")))).rejects.toThrow("gone");
  expect(file.writes).toBe(3);
});
