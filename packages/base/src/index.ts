export { assert, InvariantError, rethrowInvariant, unreachable, violated } from "./assert.ts";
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
} from "./bytes.ts";
export type { Clock, Timer } from "./clock.ts";
export { Fifo } from "./collections/fifo.ts";
export { GatheredBytes } from "./collections/gathered-bytes.ts";
export { TimeHeap } from "./collections/time-heap.ts";
export type { ClusterId, LeaseId, LogIndex, MainRevision, MemberId, Term } from "./flavor.ts";
export { cleanUpAfter } from "./fs/clean-up-after.ts";
export type { File, FileSystem } from "./fs/file-system.ts";
export { movedText } from "./fs/held-directories.ts";
export { FREE_STEP_BYTES, freeInSteps, removeInSteps } from "./fs/remove-in-steps.ts";
export { removeIfPresent, replaceFile } from "./fs/small-files.ts";
export { syncNames, syncPath } from "./fs/sync-names.ts";
export { writeGathered } from "./fs/write-gathered.ts";
export { isError, messageOf, stackOf } from "./message-of.ts";
export { decodePem, type PemContent } from "./pem/decode-pem.ts";
export { type DerElement, DerTag, derChildren, readDer } from "./pem/der.ts";
export { createPrng, type Prng } from "./prng.ts";
export {
  REPAIR_MEMBER,
  REPLACE_MEMBER,
  type RemedyOptions,
  SALVAGE_MEMBER,
  withoutRemedy,
  withRemedy,
} from "./remedies.ts";
export { startLivenessTimer } from "./scheduling/liveness-timer.ts";
export { QueueMeter, type QueueName, queueTotals, throttledMs } from "./scheduling/meters.ts";
export { Pacer } from "./scheduling/pacer.ts";
export { fitsReserve } from "./scheduling/reserve.ts";
export { Semaphore, type Waiter, waiterOf } from "./scheduling/semaphore.ts";
export { TimeBudget } from "./scheduling/time-budget.ts";
export { forEachInSlices, pause, turn } from "./scheduling/turn.ts";
export { SECTOR_BYTES } from "./sim/memory-file-node.ts";
export { type CrashMode, type Fault, MemoryFileSystem } from "./sim/memory-file-system.ts";
export { SimulatedClock } from "./sim/simulated-clock.ts";
export { systemCode } from "./system-code.ts";
export { isLoopbackHost, isPeerUrl } from "./text/addresses.ts";
export { decodeText, hasLostBytes, withPlainDashes } from "./text/decode-text.ts";
export { editsBetween } from "./text/edits-between.ts";
export { goDuration } from "./text/go-duration.ts";
export { goQuote, runeSize } from "./text/go-quote.ts";
export { humanBytes } from "./text/human-bytes.ts";
export { lettersOf, namesProtection, unknownProtection } from "./text/names-protection.ts";
export {
  parseDurationWithDays,
  parseGoBool,
  parseGoDuration,
  parseGoInteger,
} from "./text/parse-go.ts";
export { type ParsedTime, parseTime } from "./text/parse-time.ts";
export {
  type OnProgress,
  type ProgressFields,
  progressLines,
  timeLeftText,
} from "./text/progress-lines.ts";
export { shellWord } from "./text/shell-word.ts";
export {
  VARINT_BYTES_MAX,
  varintEnd,
  varintSize,
  varintSize64,
  varintValue,
  varintValue64,
  writeVarint,
  writeVarint64,
} from "./varint.ts";
