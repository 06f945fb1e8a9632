import { enumName, etcdserverpb } from "@kvorum/api";
import { hexId, utf8Text } from "@kvorum/base";
import type { Config } from "../../shared/config/config.ts";
import { flagNamed } from "../../shared/config/flags.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { Member } from "../member/member.ts";

/**
 * Warns of what a restore or an earlier run has left in the store, and what would surprise later.
 * Call it once the member has caught up with its log.
 */
export function warnOfStored({ id, cluster, store }: Member, config: Config, logger: Logger): void {
  for (const { alarm, memberID } of store.alarms.list()) {
    logger.warn(ALARM, {
      alarm: enumName(etcdserverpb.AlarmType, alarm),
      "member-id": hexId(memberID),
    });
  }
  for (const { name, keyPermission } of store.auth.records.roles()) {
    const hasEmptyKey = keyPermission.some(({ key }) => key.length === 0);
    if (hasEmptyKey) logger.warn(EMPTY_KEY, { role: utf8Text(name) });
  }
  const [own, ...others] = cluster.members();
  // With other members a wrong URL shows at once.
  if (own === undefined || others.length > 0) return;
  const given = config.clustering.advertisePeerUrls.map(({ href }) => href).toSorted();
  const stored = own.peerUrls.toSorted();
  // A restart may leave the flag out.
  const harmless = [stored.join(), flagNamed("initial-advertise-peer-urls").default];
  if (harmless.includes(given.join())) return;
  logger.warn(OTHER_URLS, { "member-id": hexId(id), stored, given });
}

const ALARM =
  "the store has an alarm, which refuses writes; if it outlasts its cause, run `kvorumctl alarm disarm`";

const EMPTY_KEY =
  "a role has a permission with an empty key, which allows nothing here but does in Kvorum's " +
  "first release, so such members' data can differ; delete the role, then add and grant it again";

const OTHER_URLS =
  "the stored peer URLs differ from --initial-advertise-peer-urls, and the stored ones count; " +
  "if they are wrong, run `kvorumctl member update` before you add a member";
