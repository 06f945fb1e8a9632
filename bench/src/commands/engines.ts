import { BenchError } from "../bench-error.ts";
import { coldRecords } from "../engines/cold-gets.ts";
import { runEngines } from "../engines/run-engines.ts";
import { valueSizeOf } from "../load/load-options.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import { loadOptions, roundsOf, scratchOf, targetsOf } from "./command-line/flag-values.ts";
import { measureAndReport } from "./measuring/measure.ts";
import { checkDisk } from "./planning/disk-space.ts";

/** Large values get fewer keys by default, so that a round takes about as long. */
const STORE_BYTES = 32e6;
/** The first of five commits is the warm-up. */
const KEYS_MIN = 5;
/** An estimate that covers past revisions, a second copy of the data, and half-empty pages. */
const DISK_PER_STORE_BYTE = 5;
/** A revision, a checksum and what a page spends on a record. */
const RECORD_OVERHEAD_BYTES = 32;

/** Measures the engines without a member; returns the exit code. @throws BenchError */
export async function engines(line: CommandLine): Promise<number> {
  const { flags, given } = line;
  const rounds = roundsOf(flags);
  const asked = loadOptions(flags);
  const { keyBytes, valueBytes, entropy, distribution, seconds, seed } = asked;
  const keysMax = given.keys === undefined ? STORE_BYTES / (keyBytes + valueBytes) : asked.keyCount;
  const keyCount = Math.min(asked.keyCount, Math.floor(keysMax));
  if (keyCount < KEYS_MIN) {
    throw new BenchError("USAGE", `--keys ${keyCount}: must be at least ${KEYS_MIN}`);
  }
  const targets = await targetsOf({ ...flags, "no-etcd": true });
  const recordBytes = keyBytes + valueBytes + RECORD_OVERHEAD_BYTES;
  const storeBytes = coldRecords(keyCount, recordBytes) * recordBytes;
  await checkDisk(scratchOf(flags), DISK_PER_STORE_BYTE * storeBytes);
  const load = { ...asked, keyCount };
  const described = {
    rounds,
    secondsPerRun: seconds,
    keys: keyCount,
    keyBytes,
    valueBytes: valueSizeOf(asked),
    incompressibleShare: entropy,
    ...(distribution && { distribution }),
    seed,
  };
  return measureAndReport(
    line,
    { kind: "engines", targets, load, settings: [], described },
    runEngines,
  );
}
