import type { MemberId } from "@kvorum/base";
import type { MemberParts } from "../../../boot/open-member.ts";
import type { RepairSource } from "../sources/source.ts";
import { confirmDonor } from "./confirm-donor.ts";
import { RepairExit } from "./repair-exit.ts";
import { logRestartOutlook } from "./restart-outlook.ts";
import { Scrubber } from "./scrubber.ts";

export interface ScrubParts {
  readonly scrubber: Scrubber;
  readonly repairExit: RepairExit;
}

/** Connects the scrub to the exit for a repair. Neither runs before `scrubber.start`. */
export function wireScrubber(
  parts: MemberParts,
  peers: {
    readonly isConnected: (id: MemberId) => boolean;
    readonly handOver: () => Promise<void>;
  },
  archive: RepairSource | undefined,
): ScrubParts {
  const { options: member, disk, opened, cluster, corruption } = parts;
  const id = disk.log.memberId;
  const voters = () => cluster.voters().map((voter) => voter.id);
  const askDonors = (signal: AbortSignal) => confirmDonor(parts, signal);
  const repairExit = new RepairExit({ id, member, corruption, voters, askDonors, ...peers });
  const scrubber = new Scrubber({
    id,
    member,
    opened,
    corruption,
    members: () => cluster.members().map((each) => each.id),
    memberDirectory: disk.dataDir.memberDirectory,
    onConfirmed(signal) {
      repairExit.begin();
      return logRestartOutlook(parts, { archive, signal });
    },
  });
  return { scrubber, repairExit };
}
