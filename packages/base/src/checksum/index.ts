import { type Crc32c, loadCrc32c } from "../node/load-crc32c.js";

/**
 * CRC-32C in native code. It has an entry of its own, so that the client loads no native library.
 * It is loaded at import, since a later call must not fail for want of a descriptor.
 */
export const crc32c: Crc32c = loadCrc32c();
