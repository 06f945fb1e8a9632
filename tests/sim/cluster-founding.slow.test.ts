import { syncBuiltinESMExports } from "node:module";
import zlib from "node:zlib";
import { beforeAll, vi } from "vitest";
import { runFoundingSeed } from "./cluster/run-founding-seed.ts";
import { describeSeeds } from "./cluster/seeds.ts";

// Node's thread pool codes the archive's objects in real time, which no seed could replay.
beforeAll(() => {
  const inThisThread = (code: typeof zlib.brotliCompressSync) =>
    ((bytes: Buffer, options: zlib.BrotliOptions, done: zlib.CompressCallback) =>
      done(null, code(bytes, options))) as typeof zlib.brotliCompress;
  const { brotliCompressSync: compress, brotliDecompressSync: decompress } = zlib;
  const spies = [
    vi.spyOn(zlib, "brotliCompress").mockImplementation(inThisThread(compress)),
    vi.spyOn(zlib, "brotliDecompress").mockImplementation(inThisThread(decompress)),
  ];
  syncBuiltinESMExports();
  return () => {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  };
});

/** Members that look empty: behind shared names, below unmounted volumes, and beside a backup. */
describeSeeds({
  name: "the founding of a simulated cluster",
  run: runFoundingSeed,
  hasDamage: false,
  seeds: 2,
  preferredSeeds: [1, 3, 4, 7, 8],
  replayed: { path: "restored", sizes: [3] },
  paths: [
    "waits at a name",
    "waits at a balancer",
    "listed by host names",
    "waits beside a stranger",
    "waits beside the backup: no flag",
    "waits beside the backup: target down",
    "waits beside the backup: one share",
    "waits beside the backup: all shares",
    'crash after "restoring from the backup"',
    'crash after "founding a cluster from the backup"',
    "restored again",
    "a volume appears",
    "founder's volume appears",
    "waits at a growing archive",
    "waits at a damaged archive",
  ],
});
