import type { MemberParts } from "../../boot/open-member.js";
import { isStorageVersion } from "../../replication/membership/version-monitor.js";
import { Applier } from "../../state-machine/apply/applier.js";
import type { Quota } from "../../state-machine/quota.js";
import type { MemberLog } from "./member-log.js";
import type { StoreMaintenance } from "./store-maintenance.js";

export interface ApplierWiring {
  readonly quota: Quota;
  readonly log: MemberLog;
  readonly maintenance: StoreMaintenance;
  readonly onQuotaExceeded: () => void;
}

/** Creates the applier for a member's entries. */
export function wireApplier(
  { options, opened, cluster }: MemberParts,
  wiring: ApplierWiring,
): Applier {
  const { quota, log, maintenance, onQuotaExceeded } = wiring;
  return new Applier({
    opened,
    cluster,
    quota,
    onQuotaExceeded,
    logger: options.logger,
    onClusterVersion: (version, previous) => {
      log.clusterVersion(version, previous);
      if (isStorageVersion(version)) maintenance.setStorageVersion(version);
    },
  });
}
