import { type Crc32c, loadCrc32c } from "../node/load-crc32c.js";

/**
 * Native CRC-32C. It has its own entry point, so that the client loads no native library. It is
 * loaded at import, so that a later call can't fail for lack of a file descriptor.
 */
export const crc32c: Crc32c = loadCrc32c();
