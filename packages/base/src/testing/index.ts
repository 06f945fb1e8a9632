export { FUZZ_TIMEOUT_MS, fuzz } from "./fuzz.ts";
export { intoThreads } from "./into-threads.ts";
export {
  launchMember,
  launchSoleMember,
  SERVES_WITHIN_MS,
  startSoleMember,
  untilServing,
} from "./launch-member.ts";
export { type IntegerField, Mutator, varint } from "./mutator.ts";
export {
  endChildren,
  runProgram,
  spawnProgram,
  startProcess,
  type TestProcess,
} from "./processes.ts";
export { reservePort, reserveUrl } from "./reserve-port.ts";
export { removeScratch, scratchDirectory } from "./scratch.ts";
export { isSeedGiven, RELEASE_SCALE, scaled, testSeed, testSeeds } from "./seeds.ts";
