import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import zlib from "node:zlib";
import { expect, test } from "vitest";
import { scratchDirectory } from "../testing/index.ts";
import { loadCrc32c } from "./load-crc32c.ts";

const folder = scratchDirectory("crc");

test.each([
  ["an old x64", "processor\t: 0\nflags\t\t: fpu sse sse2 pni popcnt sse4a\n"],
  ["a virtual one without SSSE3", "flags\t\t: pni sse4_1 sse4_2 popcnt\n"],
  ["Arm", "processor\t: 0\nFeatures\t: fp asimd crc32\n"],
  ["an unknown one", undefined],
])("%s gets Node's function", (name, cpuInfo) => {
  const path = join(folder, name);
  if (cpuInfo !== undefined) writeFileSync(path, cpuInfo);
  expect(loadCrc32c({ cpuInfoPath: path })).toBe(zlib.crc32c);
});

test("a processor with SSE4.2 gets the build for it, except on musl", ({ skip }) => {
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
  if (!header.glibcVersionRuntime || !readFileSync("/proc/cpuinfo", "utf8").includes("sse4_2")) {
    console.log("skipped: this machine lacks glibc or SSE4.2");
    skip();
  }
  expect(loadCrc32c({ muslPath: folder })).toBe(zlib.crc32c);
  expect(loadCrc32c({ muslPath: join(folder, "none") })).not.toBe(zlib.crc32c);
});

test("the chosen function agrees with Node's at any length and alignment", () => {
  const crc32c = loadCrc32c();
  expect(crc32c(Buffer.from("123456789"))).toBe(0xe3069283);
  const bytes = Uint8Array.from({ length: 100_000 }, (_, at) => (at * at) % 251);
  for (let length = 0; length < 90_000; length += 1 + (length >> 3)) {
    for (let start = 0; start < 8; start++) {
      const part = bytes.subarray(start, start + length);
      expect(crc32c(part, 0xffffffff - length)).toBe(zlib.crc32c(part, 0xffffffff - length));
    }
  }
});
