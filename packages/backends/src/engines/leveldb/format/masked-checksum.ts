const MASK_DELTA = 0xa282ead8;

/**
 * Unmasks a CRC-32C. LevelDB stores it rotated and offset, so that data with embedded CRCs can be
 * checksummed safely.
 */
export function unmask(masked: number): number {
  const rotated = (masked - MASK_DELTA) >>> 0;
  return ((rotated >>> 17) | (rotated << 15)) >>> 0;
}
