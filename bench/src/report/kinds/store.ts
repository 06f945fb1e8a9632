import { provenance, ratioNote } from "../conditions.ts";
import { figuresOf } from "../figure-cells.ts";
import { formatRate } from "../format.ts";
import * as q from "../quantities.ts";
import { tableKind } from "./table-kind.ts";

/** The report of `large --data kubernetes`. */
export const STORE_OF_OBJECTS = tableKind({
  title: "Kvorum: a store of Kubernetes' objects",
  method: {
    order: "one server ran after the other, each from its start to the removal of its data",
  },
  isMeasuredInParts: true,
  figures: () => FIGURES,
  opening: (report) =>
    `${report.options.data}, one server at a time. ${ratioNote(report)} ${provenance(report)}`,
  note:
    "The store holds what an API server keeps: pods, nodes, leases, events and others. " +
    "Its changes are those of a running cluster, each an optimistic " +
    "transaction. Memory is that of the process without pages of files, " +
    "sampled every 50 ms. Disk is the data directory without the WAL, against the keys and values " +
    "that are there at that time. Latencies beside a snapshot, those of a compaction a minute, and all " +
    "others at a steady rate are counted from each call's intended start.",
});

/** The store without its WAL, as a share of the keys and values that it then holds. */
const DISK = q.percent((run) => run.storeBytes! / run.result.figures.dataBytes!);
const CPU_PER_GB = q.milliseconds(
  (run) => (run.cpuSeconds! * 1e12) / run.result.figures.dataBytes!,
);
const READY = q.milliseconds("readyMs");
const P99_BEFORE = q.furtherP99("undisturbedP99Us");

const FIGURES = figuresOf([
  ["fill", "fill", { ...q.RATE, format: (rate) => formatRate(rate, "bytes") }],
  ["fill", "CPU time per GB", CPU_PER_GB],
  ["fill", "bytes written per byte of data", q.WRITTEN],
  ["fill", "disk, of the data", DISK],
  ["fill", "memory, peak of the fill", q.PEAK_MEMORY],
  ["restart", "restart to the first answer", READY],
  ["restart", "CPU time of the restart", q.milliseconds("cpuMs")],
  ["restart", "memory, peak of the restart", q.PEAK_MEMORY],
  ["restart", "memory after the restart", q.bytes((run) => run.anonymousBytes)],
  ["crash", "restart after kill -9", READY],
  ["crash", "memory, peak of that restart", q.PEAK_MEMORY],
  ["range", "range of one pod", q.RATE],
  ["range", "range of one pod, p99", q.P99],
  ["range", "CPU time per range", q.CPU],
  ["list", "list of pods, 500 a page", q.RATE],
  ["list", "a page, p99", q.P99],
  ["compaction", "changes of the cluster", q.perSecond("undisturbedPerSecond")],
  ["compaction", "changes, p99", P99_BEFORE],
  ["compaction", "compaction of 100,000 changes", q.milliseconds("compactionMs")],
  ["compaction", "changes during it, of those without", q.RATE_SHARE],
  ["compaction", "changes during it, p99", q.P99],
  ["compaction", "total CPU time per change", q.CPU],
  ["compaction", "memory, peak of both", q.PEAK_MEMORY],
  ["compaction", "disk after it, of the data", DISK],
  ["compaction-steady", "that compaction at a steady rate", q.milliseconds("compactionMs")],
  ["compaction-steady", "changes before it, p99", P99_BEFORE],
  ["compaction-steady", "changes beside it, p99", q.P99],
  ["watched", "changes, watched with old values", q.RATE],
  ["watched", "watched changes, p99", q.P99],
  ["watched", "their events, p99", q.furtherP99("eventP99Us")],
  ["watched", "memory, peak of the watched changes", q.PEAK_MEMORY],
  ["late-watch", "a late watch catches up", q.milliseconds("catchUpMs")],
  ["late-watch", "its events meanwhile", q.perSecond("eventsPerSecond")],
  ["late-watch", "changes meanwhile", q.RATE],
  ["late-watch", "memory, peak of the late watch", q.PEAK_MEMORY],
  ["snapshot", "snapshot save", q.milliseconds("tookMs")],
  ["snapshot", "size of the snapshot", q.bytes("snapshotBytes")],
  ["snapshot", "changes at a steady rate, p99", P99_BEFORE],
  ["snapshot", "changes beside the snapshot, p99", q.P99],
  ["snapshot", "memory, peak of the snapshot", q.PEAK_MEMORY],
  ["follower", "an emptied follower serves again", READY],
  ["follower", "its CPU time until then", q.milliseconds("cpuMs")],
  ["follower", "times the copying of the files", q.times("timesCopy")],
  ["follower", "memory, peak of a member meanwhile", q.PEAK_MEMORY],
  ["updates", "a compaction a minute: changes, p99", q.P99],
  ["updates", "the longest compaction", q.milliseconds("longestCompactionMs")],
  ["updates", "disk after them, of the data", DISK],
  ["updates", "memory, peak of them", q.PEAK_MEMORY],
]);
