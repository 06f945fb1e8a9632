// Users' programs can import only test-engine.ts, as `kvorum/engine/conformance`. The other exports
// are for kvorumutl.
export { ConformanceContext, type Rule, Skipped, seedOf, Violation } from "./context.js";
export { FILE_SYSTEMS, type FileSystemName, LoopDisk } from "./disk/loop-disk.js";
export { PowerDisk } from "./disk/power-disk.js";
export { noise } from "./model.js";
export { childInput, killGroup, report, startChild } from "./process/child.js";
export { Scratch } from "./process/scratch.js";
export { PORT_RULES } from "./rules.js";
export { type ConformanceOptions, testEngine } from "./test-engine.js";
