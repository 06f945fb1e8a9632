// A setup file. The flag that vitest.config.ts gives to a test's process must not reach its threads.
import { createRequire } from "node:module";

createRequire(import.meta.url)("../../scripts/package/launcher/v8-flags.cjs").takeBackHeapFlags();
