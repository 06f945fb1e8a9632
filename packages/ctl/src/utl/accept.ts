import { BackendError } from "@kvorum/backends";
import { ProgressBar } from "@kvorum/base/progress";
import { type AcceptOptions, type AcceptReport, acceptDataDir } from "@kvorum/server/storage";
import { CtlError, failure } from "../cli/ctl-error.js";
import { flag } from "../cli/flags.js";
import type { Io } from "../cli/io.js";
import { utlVerb } from "./context.js";
import { asOwner } from "./owner/as-owner.js";
import { backendFlag, stoppedMember } from "./stopped-member.js";

export const accept = utlVerb({
  name: "accept",
  usage: "accept",
  summary: "Accepts a stopped member's store as it is, and gives up the records that it has lost",
  flags: {
    "data-dir": flag.string("Required. The data directory of a stopped member."),
    "dry-run": flag.bool("Only say what would be given up"),
    force: flag.bool("Accept a loss although the cluster has other members"),
    backend: backendFlag,
  },
  argsUsed: 0,
  async run(context, { flags }) {
    const { io } = context;
    const location = stoppedMember(context, flags);
    const options = { ...location, isDryRun: flags["dry-run"], isForced: flags.force };
    const member = { dataDir: location.dataDir, backends: [flags.backend] };
    const report = await asOwner(io, member, () => acceptWithProgress(io, options)).catch(
      (cause: unknown) => {
        throw refusal(location.dataDir, cause);
      },
    );
    io.stdout.write(`${describe(report, options).join("\n")}\n`);
  },
});

async function acceptWithProgress(io: Io, options: AcceptOptions): Promise<AcceptReport> {
  const bar = new ProgressBar(io.stderr, "check");
  try {
    return await acceptDataDir({ ...options, onProgress: (done, all) => bar.update(done, all) });
  } finally {
    bar.stop();
  }
}

function describe({ differences, members }: AcceptReport, { isDryRun }: AcceptOptions): string[] {
  if (differences.length === 0) {
    return ["Every record is readable, and the store's digest shows no loss. Nothing is given up."];
  }
  return [
    isDryRun ? "This would be given up:" : "The store is accepted, and this is given up:",
    ...differences.map((difference) => `  ${difference}`),
    "The digest can't tell which records differ. A lost one may be missing, or an older one may be",
    "back: a deleted key or user, a revoked permission. The revision may go back, too.",
    ...(members > 1 ? ["The other members' data may differ from this store's."] : []),
  ];
}

function refusal(dataDir: string, cause: unknown): CtlError {
  const what = `Failed to accept the store in ${dataDir}`;
  if (!(cause instanceof BackendError && cause.code === "CORRUPT")) {
    return failure("error", cause, what);
  }
  const text =
    `${what} (${cause.message.split("; ")[0]}). A store with unreadable records can't be ` +
    "accepted: every start and snapshot would fail on them. Run kvorumutl repair with a snapshot " +
    "or a backup, or replace this member. Nothing was changed.";
  return new CtlError("error", text, { cause });
}
