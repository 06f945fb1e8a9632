export { FUZZ_TIMEOUT_MS, fuzz } from "./fuzz.js";
export { intoThreads } from "./into-threads.js";
export { type IntegerField, Mutator, varint } from "./mutator.js";
export { reservePort, reserveUrl } from "./reserve-port.js";
