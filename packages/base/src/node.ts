/** The real implementations of the ports, over Node. Nothing pure may import this entry. */

export { nodeClock, TIMER_MS_MAX } from "./node/clock.js";
export { limitDial, sharedLookup } from "./node/dial.js";
export { nodeFileSystem } from "./node/file-system.js";
export { freeBytesAt } from "./node/free-bytes.js";
export { withoutPreloads } from "./node/host-flags.js";
export {
  type FileHandle,
  fallocate,
  lstat,
  mkdir,
  open,
  readdir,
  rename,
  rm,
  stat,
  writeFile,
  zlibCall,
} from "./node/io/blocking-calls.js";
export { useIoThreads } from "./node/io/io-threads.js";
export { makeDirectorySync } from "./node/make-directory-sync.js";
export { withManualPaths } from "./node/manual-paths.js";
export { memoryLimitBytes } from "./node/memory-limit.js";
export { linuxFunction, loadNativeLibrary, type NativeFunction } from "./node/native-calls.js";
export { ignoreDebugSignal, ignoreSignalEcho, SIGNAL_ECHO_MS } from "./node/signals.js";
export { mapStacks, reportCrashesWithSourceLines, withSourceLines } from "./node/source-lines.js";
export { type Build, buildName, thisBuild } from "./node/this-build.js";
export { BEFORE_THREAD, isOutOfThreads, onThreadMessage, startThread } from "./node/threads.js";
export {
  allowsPurpose,
  allowsSignatures,
  certificateFields,
  ExtensionId,
  isSignedBy,
  type Purpose,
  parseCertificates,
} from "./node/tls/certificate-fields.js";
export { DirectTrust } from "./node/tls/direct-trust.js";
export { explainUntrusted } from "./node/tls/explain-untrusted.js";
export { checkServerName, matchesHost, parseAltNames } from "./node/tls/server-name.js";
export { systemTrustContext } from "./node/tls/system-trust.js";
export { asTrustAnchors } from "./node/tls/trust-anchors.js";
export { warnOfMisuse } from "./node/warn-of-misuse.js";
