export { assert, InvariantError, rethrowInvariant, unreachable, violated } from "./assert.js";
export {
  asBuffer,
  bigintToBytes,
  bytesToLatin1,
  compareBytes,
  equalBytes,
  hex16,
  hexId,
  lastingCopy,
  latin1ToBytes,
  prefixEnd,
  utf8,
  utf8Text,
} from "./bytes.js";
export type { Clock, Timer } from "./clock.js";
export { type DecodedPem, decodePem, type PemContent } from "./decode-pem.js";
export { type DecodedText, decodeText, markOf } from "./decode-text.js";
export { type DerElement, DerTag, derChildren, readDer } from "./der.js";
export { Fifo } from "./fifo.js";
export type {
  File,
  FileStat,
  FileSystem,
  OpenMode,
  PinnedFiles,
  PinRequest,
} from "./file-system.js";
export type {
  ClusterId,
  Flavor,
  LeaseId,
  LogIndex,
  MainRevision,
  MemberId,
  Term,
} from "./flavor.js";
export { GatheredBytes } from "./gathered-bytes.js";
export { goDuration } from "./go-duration.js";
export { goQuote, runeSize } from "./go-quote.js";
export { humanBytes } from "./human-bytes.js";
export { isPeerUrl } from "./is-peer-url.js";
export { isError, messageOf } from "./message-of.js";
export { parseGoBool, parseGoDuration, parseGoInteger } from "./parse-go.js";
export { createPrng, type Prng } from "./prng.js";
export { ProcessorPace } from "./processor-pace.js";
export {
  FREE_STEP_BYTES,
  freeInSteps,
  type RemoveInStepsOptions,
  removeInSteps,
} from "./remove-in-steps.js";
export { REPLACE_MEMBER } from "./replace-member.js";
export { shellWord } from "./shell-word.js";
export type { FileOperation } from "./sim/memory-file.js";
export { SECTOR_BYTES } from "./sim/memory-file-node.js";
export {
  type CrashMode,
  type Fault,
  MemoryFileSystem,
  type MemoryFileSystemOptions,
} from "./sim/memory-file-system.js";
export { SimulatedClock } from "./sim/simulated-clock.js";
export { syncNames, syncPath } from "./sync-names.js";
export { systemCode } from "./system-code.js";
export { TimeHeap } from "./time-heap.js";
export { pause, turn } from "./turn.js";
export { TurnShare } from "./turn-share.js";
export { hasTypographicQuotes, withPlainDashes } from "./typography.js";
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
export { waitForSign } from "./wait-for-sign.js";
export { writeGathered } from "./write-gathered.js";
