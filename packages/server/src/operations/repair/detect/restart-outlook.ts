// Tells the operator of a member that is serving with a corrupt store what a restart would do.
import { messageOf, rethrowInvariant } from "@kvorum/base";
import type { MemberParts } from "../../../boot/open-member.ts";
import { acceptCommand } from "../../../data-dir/accept-command.ts";
import { MemberWal } from "../member-wal.ts";
import { RepairError } from "../repair-error.ts";
import { ownWal } from "../sources/local-sources.ts";
import type { RepairSource } from "../sources/source.ts";
import { confirmDonor } from "./confirm-donor.ts";

/** How long the peers and the archive have to respond. */
const ASK_MS_MAX = 5_000;

/** Logs whether the next start would find a source for its repair. */
export async function logRestartOutlook(
  parts: MemberParts,
  { archive, signal }: { readonly archive: RepairSource | undefined; readonly signal: AbortSignal },
): Promise<void> {
  const { logger, autoRepair } = parts.options;
  const remedy =
    "Keep it running, and copy the keys that you need. If no source turns up, stop it and run " +
    acceptCommand(parts.disk.dataDir);
  try {
    const source = await findSource(parts, archive, signal);
    if (signal.aborted) return;
    if (source === undefined) {
      logger.error("a restart would find no source to repair the store, and would not serve", {
        remedy,
      });
    } else {
      const note = autoRepair ? {} : { note: "it repairs the store only with --auto-repair" };
      logger.warn("a restart would find a source to repair the store", { source, ...note });
    }
  } catch (error) {
    rethrowInvariant(error);
    if (signal.aborted) return;
    logger.error("a restart may find no source to repair the store", {
      error: messageOf(error),
      remedy,
    });
  }
}

async function findSource(
  parts: MemberParts,
  archive: RepairSource | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  const inTime = <Result>(ask: (signal: AbortSignal) => Promise<Result>): Promise<Result> => {
    const late = new AbortController();
    const timer = parts.options.clock.after(ASK_MS_MAX, () => late.abort());
    return ask(AbortSignal.any([signal, late.signal])).finally(() => timer.clear());
  };
  const { responses } = await inTime((asking) => confirmDonor(parts, asking));
  // The peers are tried first, because asking them is faster than reading the whole WAL.
  if ([...responses.values()].includes("donor")) return "its peers";
  const place = { fs: parts.options.fs, dataDir: parts.disk.dataDir };
  const wal = await MemberWal.read(place);
  if (wal.isComplete) return ownWal.name;
  const check = archive?.check;
  if (check === undefined) return undefined;
  try {
    await inTime((asking) => check({ ...place, wal, signal: asking }));
    return archive!.name;
  } catch (error) {
    if (error instanceof RepairError) return undefined;
    throw error;
  }
}
