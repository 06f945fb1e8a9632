import { useCallback } from "preact/hooks";
import type { MemberReport, MembersResponse, RaisedAlarm } from "../host-api.ts";
import { Failure } from "../parts/failure.tsx";
import { OldMark } from "../parts/read-at.tsx";
import { usePolledResponse } from "../parts/use-response.ts";
import { useShell } from "../shell.ts";
import { memberText } from "./alarms.tsx";
import { BackupStatus } from "./backup.tsx";
import { Compaction } from "./compaction.tsx";
import { MemberCard } from "./member-card.tsx";
import { Plots } from "./plots.tsx";

const EVERY_MS = 2_000;

/** The members side by side: their status, maintenance actions and recent metrics. */
export function ClusterScreen() {
  const { gateway } = useShell();
  const ask = useCallback(
    (signal: AbortSignal) => gateway.host<MembersResponse>("members", { signal, isPolling: true }),
    [gateway],
  );
  const [result, askAgain] = usePolledResponse(ask, { everyMs: EVERY_MS });
  const { value, error, isOld } = result.value;
  const refresh = () => void askAgain();
  return (
    <div class="cluster">
      {error === undefined ? null : (
        <Failure error={error}>
          <button type="button" onClick={refresh}>
            Try again
          </button>
        </Failure>
      )}
      <OldMark {...result.value} />
      {value === undefined ? (
        error === undefined && <p class="empty">Reading …</p>
      ) : (
        <Members response={value} isOld={isOld} refresh={refresh} />
      )}
      <h2>The last minutes</h2>
      {value === undefined ? null : <Plots />}
      <h2>History</h2>
      <Compaction />
      <HostBuild />
    </div>
  );
}

/** The build that serves the console. Other members may run another one. */
function HostBuild() {
  const host = useShell().host.value;
  if (host === undefined) return null;
  return (
    <p class="quiet">
      This console is served by Kvorum {host.version} (commit {host.commit}).
    </p>
  );
}

interface MembersProps {
  readonly response: MembersResponse;
  readonly isOld: boolean;
  readonly refresh: () => void;
}

function Members({ response, isOld, refresh }: MembersProps) {
  const { tasks, gateway } = useShell();
  const { members, alarms } = response;
  const leader = members.find(({ isLeader }) => isLeader);
  const committed = members.map(({ status }) => status?.committedIndex ?? 0);
  const sizeOf = async ({ id }: MemberReport) => {
    const options = { member: id };
    const status = await gateway.call<{ dbSize?: string }>("maintenance/status", {}, options);
    return Number(status.dbSize ?? 0);
  };
  return (
    <>
      {alarms.map((alarm) => (
        <Alarm
          key={`${alarm.memberId} ${alarm.alarm}`}
          alarm={alarm}
          name={memberText(alarm.memberId, members.find(({ id }) => id === alarm.memberId)?.name)}
          onDisarm={() => void tasks.disarm(alarm).then(refresh)}
        />
      ))}
      <div class="members">
        {members.map((member) => (
          <MemberCard
            key={member.id}
            member={member}
            isOld={isOld}
            alarms={alarms}
            committedIndex={Math.max(...committed)}
            task={tasks.byMember.value.get(member.id)}
            onDefragment={() =>
              void tasks.defragment(member.id, () => sizeOf(member)).then(refresh)
            }
            onSnapshot={() => void tasks.snapshot(member.id, member.name || member.id)}
            onMakeLeader={
              leader === undefined || member === leader || member.isLearner
                ? undefined
                : () => void tasks.makeLeader(member.id, leader.id).then(refresh)
            }
          />
        ))}
      </div>
      {isOld ? null : <BackupStatus members={members} />}
    </>
  );
}

const MEANINGS: Readonly<Record<RaisedAlarm["alarm"], string>> = {
  NOSPACE:
    "has reached its quota, so the cluster takes no writes. Delete what is not needed, and compact. If the alarm then stays, defragment each member and disarm it.",
  CORRUPT:
    "has data that differs from the other members', so the cluster refuses reads and writes. Replace this member, then disarm the alarm.",
};

function Alarm(props: {
  readonly alarm: RaisedAlarm;
  readonly name: string;
  readonly onDisarm: () => void;
}) {
  return (
    <div class="conflict" role="alert">
      <p>
        <strong>{props.alarm.alarm}</strong>: {props.name} {MEANINGS[props.alarm.alarm]}
      </p>
      <p class="actions">
        <button type="button" onClick={props.onDisarm}>
          Disarm
        </button>
      </p>
    </div>
  );
}
