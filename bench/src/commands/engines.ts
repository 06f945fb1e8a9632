import { tmpdir } from "node:os";
import { BenchError } from "../bench-error.js";
import { runEngines } from "../engines/run-engines.js";
import { checkLoad, report, withProgress } from "./compare.js";
import { checkDisk } from "./disk-space.js";
import { loadOptions, roundsOf, targetsOf } from "./flag-values.js";
import type { CommandLine } from "./flags.js";
import { reportPaths } from "./output-paths.js";

/** Chosen so that three built-in engines take under a minute on two cores. */
const ROUNDS = 5;
const KEYS = 50_000;
/** Large values get fewer keys by default, so that a round takes about as long. */
const STORE_BYTES = 32e6;
/** The first of five commits is the warm-up. */
const KEYS_MIN = 5;
/** An estimate that covers a second copy during defragmentation, and half-empty pages. */
const DISK_PER_STORE_BYTE = 3;
/** A key, a checksum and what a page spends on a record. */
const RECORD_OVERHEAD_BYTES = 32;

/** Measures the engines without a member; returns the exit code. @throws BenchError */
export async function engines({ flags, text }: CommandLine): Promise<number> {
  const paths = reportPaths(flags, "bench-engines");
  const rounds = roundsOf(flags, ROUNDS);
  const asked = checkLoad(loadOptions(flags, { keyCount: KEYS }));
  const { valueBytes, entropy } = asked;
  const keysMax = flags.keys === undefined ? STORE_BYTES / valueBytes : asked.keyCount;
  const keyCount = Math.min(asked.keyCount, Math.floor(keysMax));
  if (keyCount < KEYS_MIN) {
    throw new BenchError("USAGE", `--keys ${keyCount}: must be at least ${KEYS_MIN}`);
  }
  const targets = await targetsOf({ ...flags, "no-etcd": true }, "persistent");
  const scratchDir = flags["scratch-dir"];
  const storeBytes = keyCount * (valueBytes + RECORD_OVERHEAD_BYTES);
  await checkDisk(scratchDir ?? tmpdir(), DISK_PER_STORE_BYTE * storeBytes);
  const comparison = await withProgress(runEngines, {
    kind: "engines",
    command: text,
    targets,
    rounds,
    scratchDir,
    load: { ...asked, keyCount },
    settings: [],
    isSecure: false,
    described: { rounds, keys: keyCount, valueBytes, incompressibleShare: entropy },
  });
  return report(comparison, paths);
}
