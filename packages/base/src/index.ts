export { assert, InvariantError, rethrowInvariant, unreachable, violated } from "./assert.js";
export {
  asBuffer,
  bigintToBytes,
  bytesToLatin1,
  compareBytes,
  equalBytes,
  freeMemory,
  hex16,
  hexId,
  lastingCopy,
  latin1ToBytes,
  prefixEnd,
  utf8,
  utf8Text,
} from "./bytes.js";
export type { Clock, Timer } from "./clock.js";
export { Fifo } from "./collections/fifo.js";
export { GatheredBytes } from "./collections/gathered-bytes.js";
export { TimeHeap } from "./collections/time-heap.js";
export type { ClusterId, LeaseId, LogIndex, MainRevision, MemberId, Term } from "./flavor.js";
export { cleanUpAfter } from "./fs/clean-up-after.js";
export type { File, FileSystem } from "./fs/file-system.js";
export { FREE_STEP_BYTES, freeInSteps, removeInSteps } from "./fs/remove-in-steps.js";
export { syncNames, syncPath } from "./fs/sync-names.js";
export { writeGathered } from "./fs/write-gathered.js";
export { isError, messageOf, stackOf } from "./message-of.js";
export { decodePem, type PemContent } from "./pem/decode-pem.js";
export { type DerElement, DerTag, derChildren, readDer } from "./pem/der.js";
export { createPrng, type Prng } from "./prng.js";
export {
  REPAIR_MEMBER,
  REPLACE_MEMBER,
  type RemedyOptions,
  SALVAGE_MEMBER,
  withoutRemedy,
  withRemedy,
} from "./remedies.js";
export { startLivenessTimer } from "./scheduling/liveness-timer.js";
export { QueueMeter, type QueueName, queueTotals, throttledMs } from "./scheduling/meters.js";
export { Pacer } from "./scheduling/pacer.js";
export { Semaphore, type Waiter, waiterOf } from "./scheduling/semaphore.js";
export { TimeBudget } from "./scheduling/time-budget.js";
export { forEachInSlices, pause, turn } from "./scheduling/turn.js";
export { SECTOR_BYTES } from "./sim/memory-file-node.js";
export { type CrashMode, type Fault, MemoryFileSystem } from "./sim/memory-file-system.js";
export { SimulatedClock } from "./sim/simulated-clock.js";
export { systemCode } from "./system-code.js";
export { isLoopbackHost, isPeerUrl } from "./text/addresses.js";
export { decodeText, hasLostBytes, withPlainDashes } from "./text/decode-text.js";
export { editsBetween } from "./text/edits-between.js";
export { goDuration } from "./text/go-duration.js";
export { goQuote, runeSize } from "./text/go-quote.js";
export { humanBytes } from "./text/human-bytes.js";
export { lettersOf, namesProtection, unknownProtection } from "./text/names-protection.js";
export {
  parseDurationWithDays,
  parseGoBool,
  parseGoDuration,
  parseGoInteger,
} from "./text/parse-go.js";
export { type ParsedTime, parseTime } from "./text/parse-time.js";
export { shellWord } from "./text/shell-word.js";
export {
  VARINT_BYTES_MAX,
  varintEnd,
  varintSize,
  varintSize64,
  varintValue,
  varintValue64,
  writeVarint,
  writeVarint64,
} from "./varint.js";
