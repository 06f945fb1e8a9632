/**
 * The tests' members get this first, since a repair would hide a loss that a kill or a power cut
 * has caused. A test of repairs adds `--auto-repair`, or sets `mayRepair`.
 */
export const NO_REPAIR = "--auto-repair=false";
