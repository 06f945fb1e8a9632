/** The real implementations of the ports, over Node. Nothing pure may import this entry. */
export {
  allowsPurpose,
  allowsSignatures,
  certificateFields,
  ExtensionId,
  type Purpose,
  parseCertificates,
} from "./node/certificate-fields.js";
export { checkOptions, type OptionKinds, warnOfMisuse } from "./node/check-options.js";
export { nodeClock, TIMER_MS_MAX } from "./node/clock.js";
export { DirectTrust } from "./node/direct-trust.js";
export { nodeFileSystem } from "./node/file-system.js";
export { freeBytesAt } from "./node/free-bytes.js";
export { memoryLimitBytes } from "./node/memory-limit.js";
export { findReplacedText } from "./node/replaced-text.js";
export { checkServerName, matchesHost, parseAltNames } from "./node/server-name.js";
export { ignoreSignalEcho, SIGNAL_ECHO_MS } from "./node/signal-echo.js";
export { BEFORE_THREAD, isOutOfThreads, startThread } from "./node/start-thread.js";
export { onThreadMessage } from "./node/thread-messages.js";
export { asTrustAnchors } from "./node/trust-anchors.js";
