import { ratioNote } from "../conditions.ts";
import { figuresOf } from "../figure-cells.ts";
import { formatWhole } from "../format.ts";
import { roundsText } from "../markdown.ts";
import * as q from "../quantities.ts";
import { tableKind } from "./table-kind.ts";

/** The report of `large` with keys of one size. */
export const LARGE = tableKind({
  title: "Kvorum: a large store",
  figures: () => FIGURES,
  opening(report) {
    const { keys, valueBytes, secondsPerRun } = report.options;
    return (
      `A store of ${formatWhole(keys)} keys with ${valueBytes}-byte values, on the same machine. ` +
      `${roundsText(report)}; puts ran for ${secondsPerRun} s without and ${secondsPerRun} s with ` +
      `compactions one after the other, or defragmentations half of the time. The latencies of the ` +
      `last lines are those of calls at a steady rate. ${ratioNote(report)}`
    );
  },
  note:
    "The latencies during defragmentation are those of calls at a steady rate, each counted from " +
    "its intended start.",
});

const FIGURES = figuresOf([
  ["fill", "fill, one put a key", q.RATE],
  ["fill", "resident memory after the fill", q.RSS],
  ["fill", "resident memory, peak of the fill", q.bytes((run) => run.rssPeakBytes)],
  ["fill", "store on disk", q.STORE],
  ["start", "start on an empty directory", q.milliseconds("readyMs")],
  ["start", "CPU time of that start", q.milliseconds("startCpuMs")],
  ["restart", "restart to the first answer", q.milliseconds("readyMs")],
  ["restart", "resident memory after the restart", q.RSS],
  ["snapshot-save", "snapshot save", q.milliseconds("tookMs")],
  ["snapshot-save", "size of the snapshot", q.bytes("snapshotBytes")],
  ["put-compacting", "put rate", q.perSecond("undisturbedPerSecond")],
  ["put-compacting", "put rate during compaction", q.RATE],
  ["put-compacting", "fraction of the undisturbed rate", q.RATE_SHARE],
  ["put-defragmenting", "put p99 at a steady rate", q.furtherP99("undisturbedP99Us")],
  ["put-defragmenting", "put p99 during defragmentation", q.P99],
  ["put-defragmenting", "times the p99 without", q.times("p99Ratio")],
  ["put-defragmenting", "longest put during defragmentation", q.LONGEST],
]);
