import { cpus, release, totalmem } from "node:os";
import { valueSizeOf } from "../load/load-options.ts";
import type { ComparisonOptions, Session } from "./comparison-session.ts";
import type { Comparison, ReportedTarget } from "./run-record.ts";
import { versionOf } from "./servers/target.ts";

/** The machine as a reader must know it. */
export function describeMachine(): Record<string, string> {
  const processors = cpus();
  return {
    processor: `${processors.length} x ${processors[0]?.model.trim() ?? "unknown"}`,
    memory: `${Math.round(totalmem() / 2 ** 30)} GiB`,
    system: `${process.platform} ${release()}`,
    node: process.version,
  };
}

type Asked = Omit<ComparisonOptions, "isInterrupted" | "onStep">;

/** What was asked for, as a report has it. */
export function describeOptions(options: Asked): Comparison["options"] {
  const { described = describeLoad(options), roundTripMs, isRunning } = options;
  return {
    ...described,
    ...(roundTripMs ? { roundTripMs } : {}),
    ...(options.profileDir !== undefined && { cpuProfiler: "on" }),
    ...(isRunning && { servers: "running", members: "not known" }),
  };
}

function describeLoad(options: Asked): Comparison["options"] {
  const { load, rounds, isSecure, settings } = options;
  const swept = settings.flatMap(({ rows }) => rows.filter(({ point }) => point !== undefined));
  const loads = swept.map((row) => ({ ...load, ...row.load }));
  const listed = (of: (one: typeof load) => string | number | undefined) => {
    const values = new Set(loads.map(of));
    return values.size > 1 ? [...values].join(", ") : of(load)!;
  };
  const each = (name: keyof typeof load) => listed((one) => one[name] as string | number);
  return {
    rounds,
    members: [...new Set(settings.map((setting) => setting.members))].join(" and "),
    transport: isSecure ? "TLS" : "plain text",
    secondsPerRun: each("seconds"),
    warmupSeconds: each("warmupSeconds"),
    connections: each("connections"),
    streamsPerConnection: each("streams"),
    generatorProcesses: each("processes"),
    loop: load.ratePerSecond === undefined ? "closed" : `open, ${each("ratePerSecond")}/s`,
    keys: each("keyCount"),
    keyBytes: each("keyBytes"),
    valueBytes: listed(valueSizeOf),
    ...(options.snapshotPath === undefined
      ? { incompressibleShare: each("entropy") }
      : { data: "a snapshot; the sizes are the means of its writes" }),
    ...(load.distribution && { distribution: each("distribution") }),
    seed: each("seed"),
  };
}

export function describeTargets({ options, commandLines }: Session): Promise<ReportedTarget[]> {
  return Promise.all(
    options.targets.map(async (target) => ({
      name: target.name,
      isReference: target.isReference,
      backend: target.backend && (target.redact?.(target.backend) ?? target.backend),
      point: target.point,
      version: await versionOf(target),
      commandLines: [...(commandLines.get(target.name)?.values() ?? [])].map((line) =>
        redacted(options, line),
      ),
    })),
  );
}

/** `text` without the secret settings of any engine. */
export function redacted({ targets }: Pick<ComparisonOptions, "targets">, text: string): string {
  // The longest first, since one engine's value may begin with another's.
  return targets
    .toSorted((a, b) => (b.backend?.length ?? 0) - (a.backend?.length ?? 0))
    .reduce((rest, { redact }) => redact?.(rest) ?? rest, text);
}
