import { expect, test, vi } from "vitest";
import { createWal, makeEntries, newFileSystem, SYNC } from "./test-support.ts";

test("a new log is renamed while none of its files is open, as CIFS demands", async () => {
  const fs = await newFileSystem();
  const [open, rename] = [fs.open.bind(fs), fs.rename.bind(fs)];
  const opened = new Map<string, string>();
  vi.spyOn(fs, "open").mockImplementation(async (path, mode) => {
    const file = await open(path, mode);
    const close = file.close.bind(file);
    opened.set(path, mode);
    file.close = () => close().finally(() => opened.delete(path));
    return file;
  });
  vi.spyOn(fs, "rename").mockImplementation((from, to) => {
    expect([...opened.keys()].filter((path) => path.startsWith(`${from}/`))).toEqual([]);
    return rename(from, to);
  });
  const wal = await createWal(fs);
  await wal.append(undefined, makeEntries(1, 1), SYNC);
  expect([...opened].find(([path]) => path.endsWith(".wal"))?.[1]).toBe("read-write-durable");
  await wal.close();
});
