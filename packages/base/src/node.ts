/** The real implementations of the ports, over Node. Nothing pure may import this entry. */

export { nodeClock, TIMER_MS_MAX } from "./node/clock.ts";
export { limitDial, sharedLookup } from "./node/dial.ts";
export { nodeFileSystem } from "./node/file-system.ts";
export { freeBytesAt } from "./node/free-bytes.ts";
export { garbageCollector } from "./node/garbage-collector.ts";
export { withoutPreloads } from "./node/host-flags.ts";
export {
  type FileHandle,
  fallocate,
  heldDirectories,
  lstat,
  open,
  readdir,
  rename,
  rm,
  stat,
  writeFile,
  zlibCall,
} from "./node/io/blocking-calls.ts";
export { useIoThreads } from "./node/io/io-threads.ts";
export { makeDirectorySync } from "./node/make-directory-sync.ts";
export { withManualPaths } from "./node/manual-paths.ts";
export { memoryLimitBytes } from "./node/memory-limit.ts";
export { linuxFunction, loadNativeLibrary, type NativeFunction } from "./node/native-calls.ts";
export { pinDirectory } from "./node/pin-directory.ts";
export { readProc } from "./node/read-proc.ts";
export { ignoreDebugSignal, ignoreSignalEcho, SIGNAL_ECHO_MS } from "./node/signals.ts";
export { mapStacks, reportCrashesWithSourceLines, withSourceLines } from "./node/source-lines.ts";
export { type Build, buildName, thisBuild } from "./node/this-build.ts";
export { BEFORE_THREAD, isOutOfThreads, onThreadMessage, startThread } from "./node/threads.ts";
export {
  allowsPurpose,
  allowsSignatures,
  certificateFields,
  ExtensionId,
  isSignedBy,
  type Purpose,
  parseCertificates,
} from "./node/tls/certificate-fields.ts";
export { DirectTrust } from "./node/tls/direct-trust.ts";
export { explainUntrusted } from "./node/tls/explain-untrusted.ts";
export { checkServerName, matchesHost, parseAltNames } from "./node/tls/server-name.ts";
export { systemTrustContext } from "./node/tls/system-trust.ts";
export { asTrustAnchors } from "./node/tls/trust-anchors.ts";
export { warnOfMisuse } from "./node/warn-of-misuse.ts";
