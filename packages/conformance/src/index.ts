// These exports are for the tests of this workspace. Users' programs get only test-engine.ts, as
// `kvorum/engine/conformance`.

export {
  ConformanceContext,
  collectNow,
  type Rule,
  Skipped,
  seedOf,
  Violation,
} from "./context.js";
export { assertRecords } from "./port/assertions.js";
export { FILE_SYSTEMS, type FileSystemName, LoopDisk } from "./port/disk/loop-disk.js";
export { PowerDisk } from "./port/disk/power-disk.js";
export { Model, noise, revisionKey } from "./port/model.js";
export { PORT_RULES } from "./port/rules.js";
export { childInput, killGroup, report, startChild } from "./process/child.js";
export { Scratch } from "./process/scratch.js";
export { type ConformanceOptions, testEngine } from "./test-engine.js";
