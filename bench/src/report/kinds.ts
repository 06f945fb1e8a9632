import { BenchError } from "../bench-error.ts";
import type { Comparison } from "../compare/run-record.ts";
import type { Kind } from "./kind.ts";
import { ADVISE } from "./kinds/advise.ts";
import { COMPARE } from "./kinds/compare.ts";
import { ENGINES } from "./kinds/engines.ts";
import { PAUSES } from "./kinds/pauses.ts";
import { REPLAY } from "./kinds/replay.ts";

/** Every kind of report, by the name that saved reports have. */
const KINDS = {
  compare: COMPARE,
  // Releases up to 0.3.0 saved their sweeps under this name.
  growth: COMPARE,
  advise: ADVISE,
  replay: REPLAY,
  engines: ENGINES,
  pauses: PAUSES,
};

export type ReportKind = keyof typeof KINDS;

/** @throws BenchError "USAGE" for a kind that was removed, or is of a later release */
export function kindOf({ kind = "compare" }: Comparison): Kind {
  if (Object.hasOwn(KINDS, kind)) return KINDS[kind as ReportKind];
  const remedy = "use the release that wrote it";
  throw new BenchError("USAGE", `this bench can't show a report of the kind ${kind}: ${remedy}`);
}
