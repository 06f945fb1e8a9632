// These exports are for the tests of this workspace. Users' programs get only test-engine.ts, as
// `kvorum/engine/conformance`.

export {
  ConformanceContext,
  collectNow,
  type Rule,
  Skipped,
  seedOf,
  Violation,
} from "./context.ts";
export { assertRecords } from "./port/assertions.ts";
export { FILE_SYSTEMS, type FileSystemName, LoopDisk } from "./port/disk/loop-disk.ts";
export { PowerDisk } from "./port/disk/power-disk.ts";
export { Model, noise, revisionKey } from "./port/model.ts";
export { PORT_RULES } from "./port/rules.ts";
export { childInput, killGroup, report, startChild } from "./process/child.ts";
export { Scratch } from "./process/scratch.ts";
export { type ConformanceOptions, testEngine } from "./test-engine.ts";
