import { BenchError } from "../bench-error.ts";
import { DISRUPTIONS } from "../pauses/disruptions.ts";
import { runPauses } from "../pauses/run-pauses.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import { loadOptions, roundsOf, roundTripOf, targetsOf } from "./command-line/flag-values.ts";
import { measureAndReport } from "./measuring/measure.ts";

/** Measures how long disruptions stop the writes; returns the exit code. @throws BenchError */
export async function pauses(line: CommandLine): Promise<number> {
  const { flags } = line;
  const members = Number(flags.members);
  if (members !== 3 && members !== 5) {
    throw new BenchError("USAGE", `--members ${flags.members}: must be 3 or 5`);
  }
  const known = DISRUPTIONS.map(({ name }) => name);
  const names = flags.workloads?.split(",") ?? known;
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new BenchError("USAGE", `--workloads ${unknown}: must be one of ${known.join(", ")}`);
  }
  const [load, roundTripMs] = [loadOptions(flags), roundTripOf(flags, [members])];
  const transport = flags.tls ? "TLS" : "plain text";
  const { warmupSeconds } = load;
  const described = { rounds: roundsOf(flags), members, transport, warmupSeconds };
  const targets = await targetsOf(flags);
  const disruptions = DISRUPTIONS.filter(
    ({ name, appliesTo = () => true }) => names.includes(name) && targets.some(appliesTo),
  );
  if (disruptions.length === 0) {
    const why = "a restart needs a store on disk, and a change of engine needs Kvorum";
    throw new BenchError("USAGE", `--workloads ${flags.workloads} can't be measured: ${why}`);
  }
  const plan = { kind: "pauses", targets, load, settings: [], roundTripMs, described } as const;
  return measureAndReport(line, plan, (options) => runPauses(options, { disruptions, members }));
}
