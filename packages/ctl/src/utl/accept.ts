import { nodeClock } from "@kvorum/base/node";
import type { SalvageReport } from "@kvorum/server/salvage";
import { CtlError, failure } from "../cli/ctl-error.ts";
import { flag } from "../cli/flags.ts";
import { consoleProgress } from "./console-line.ts";
import { utlVerb } from "./context.ts";
import { asOwner } from "./owner/as-owner.ts";
import { describeOutcome, describeSalvage, reasonsForForce } from "./salvage-report.ts";
import { backendFlag, stoppedMember } from "./stopped-member.ts";

export const accept = utlVerb({
  name: "accept",
  usage: "accept --data-dir {member's dir} [--from {snapshot or dir}]... [options]",
  summary: "Salvages what is left of a stopped member's damaged store",
  description:
    "Builds a new store from the readable records, the WAL and the given sources, and keeps the old\n" +
    "one. If data are lost, it names them, and the member begins a new history on its own.",
  flags: {
    "data-dir": flag.string("Required. The data directory of a stopped member."),
    "wal-dir": flag.string("Path to the WAL directory (use --data-dir if none given)"),
    from: flag.strings("Snapshots or stopped members' directories to take lost records from", []),
    "dry-run": flag.bool("Only say what would be salvaged, and what is lost"),
    force: flag.bool("Accept a loss that is not known in full, and leave other members behind"),
    backend: backendFlag,
  },
  argsUsed: 0,
  async run(context, { flags }) {
    const { io } = context;
    const { from: sources, force: isForced, "dry-run": isDryRun } = flags;
    const location = { ...stoppedMember(context, flags), walDir: flags["wal-dir"] || undefined };
    const { dataDir, walDir } = location;
    using bar = consoleProgress(io, "salvage");
    const print = (lines: readonly string[]) =>
      io.stdout.write(lines.map((l) => `${l}\n`).join(""));
    let approved: SalvageReport | undefined;
    const approve = (report: SalvageReport): boolean => {
      bar.stop();
      const reasons = isForced ? "" : reasonsForForce(report).join(", and ");
      const goesOn = !isDryRun && reasons === "";
      // Printed before the switch, so that a kill can't lose the names or root's password.
      print(describeSalvage(report, { showsPassword: goesOn }));
      if (goesOn) approved = report;
      else if (isDryRun)
        print([`Nothing was changed.${reasons && ` It needs --force: ${reasons}.`}`]);
      else throw new CtlError("error", `nothing was changed: ${reasons}. ${REMEDY}`);
      return goesOn;
    };
    const onProgress = (done: number, all: number) => bar.update(done, all);
    const options = { ...location, clock: nodeClock, sources, approve, onProgress };
    // It brings much of the server along, which the other verbs don't need.
    const { salvageDataDir } = await import("@kvorum/server/salvage");
    const member = { dataDir, walDir, backends: [flags.backend], inputs: sources };
    try {
      const kept = await asOwner(member, () => salvageDataDir(options));
      if (approved !== undefined) print(describeOutcome(approved, kept));
    } catch (cause) {
      throw cause instanceof CtlError
        ? cause
        : failure("error", cause, `Failed to salvage ${dataDir}`);
    }
  },
});

const REMEDY =
  "Give --from a snapshot or another member's stopped directory, or give --force to accept the loss";
