import { UNTRUSTED_CERTIFICATE } from "../api/advice.ts";
import type { DefragmentProgress, MemberReport, MemberStatus, RaisedAlarm } from "../host-api.ts";
import { ConfirmButton } from "../parts/confirm-button.tsx";
import { Failure } from "../parts/failure.tsx";
import { bytesText, idText, integerText } from "../parts/number-text.ts";
import { Time } from "../parts/time.tsx";
import { useShell } from "../shell.ts";
import { LEADS_NOW, type MemberTask } from "./member-tasks.ts";

export interface MemberCardProps {
  readonly member: MemberReport;
  /** The response is old, so the member's present role and health are unknown. */
  readonly isOld: boolean;
  /** Those of all members. */
  readonly alarms: readonly RaisedAlarm[];
  /** The newest entry that any member has committed. */
  readonly committedIndex: number;
  readonly task: MemberTask | undefined;
  readonly onDefragment: () => void;
  readonly onSnapshot: () => void;
  /** Undefined where the member can't lead or does already. */
  readonly onMakeLeader: (() => void) | undefined;
}

export function MemberCard(props: MemberCardProps) {
  const { member, task, isOld } = props;
  const name = member.name === "" ? "(not started)" : member.name;
  const health = isOld ? UNKNOWN_HEALTH : healthOf(member, props.alarms);
  const role = isOld ? "Role unknown" : roleOf(member);
  const { repairing, corruption, lastRepair = null } = member.integrity ?? {};
  const problem = repairing ?? member.problem ?? corruption ?? null;
  const isBusy = task?.state === "running";
  return (
    <article class={isOld ? "member old" : "member"} aria-label={name}>
      <header>
        <h3>{name}</h3>
        <span class={role === "Leader" ? "badge leads" : "badge"}>{role}</span>
      </header>
      <p class={`health ${health.level}`}>
        {health.text}
        {problem === null || isOld || health === JOINING ? null : (
          <span class="quiet"> {problem}</span>
        )}
      </p>
      <dl>
        <Fact name="ID" text={idText(member.id)} />
        <Fact name="Engine" text={member.engine ?? "unknown"} />
        {member.status === null ? null : (
          <StatusFacts status={member.status} committedIndex={props.committedIndex} />
        )}
        {lastRepair === null ? null : (
          <div>
            <dt>Repaired</dt>
            <dd>
              <Time timeMs={lastRepair.timeMs} /> from {lastRepair.source}, because{" "}
              {lastRepair.reason}
            </dd>
          </div>
        )}
        <Fact name="Address" text={member.clientUrls.join(" ")} />
      </dl>
      {member.status === null || isOld ? null : (
        <p class="actions">
          {props.onMakeLeader === undefined ? null : (
            <button type="button" disabled={isBusy} onClick={props.onMakeLeader}>
              Make leader
            </button>
          )}
          <ConfirmButton
            label="Defragment"
            question={`Really: ${name} may pause`}
            disabled={isBusy}
            onConfirm={props.onDefragment}
          />
          <button type="button" disabled={isBusy} onClick={props.onSnapshot}>
            Snapshot
          </button>
        </p>
      )}
      <div role="status">
        {task === undefined ? null : <TaskText task={task} isLeader={role === "Leader"} />}
      </div>
      {task?.error === undefined ? null : <Failure error={task.error} />}
    </article>
  );
}

function TaskText({ task, isLeader }: { readonly task: MemberTask; readonly isLeader: boolean }) {
  const { clock } = useShell();
  const { text, endedAtMs } = task;
  if (text === LEADS_NOW) return isLeader ? <p class="task">{text}</p> : null;
  return (
    <p class="task">
      {endedAtMs === undefined ? null : <Time timeMs={endedAtMs} nowMs={clock.wallMs()} />} {text}
    </p>
  );
}

function StatusFacts(props: { readonly status: MemberStatus; readonly committedIndex: number }) {
  const { status, committedIndex } = props;
  const behind = Math.max(0, committedIndex - status.appliedIndex);
  const { sizeBytes, sizeInUseBytes, quotaBytes } = status;
  return (
    <>
      <Fact name="Version" text={status.version} />
      <Fact name="Database" text={`${bytesText(sizeBytes)}, ${bytesText(sizeInUseBytes)} in use`} />
      {quotaBytes === null ? null : (
        <div>
          <dt>Quota</dt>
          <dd>
            <meter
              aria-label="Part of the quota that is used"
              value={sizeBytes}
              max={quotaBytes}
              high={0.8 * quotaBytes}
            />{" "}
            {Math.round((100 * sizeBytes) / quotaBytes)} % of {bytesText(quotaBytes)}
          </dd>
        </div>
      )}
      <Fact name="Revision" text={integerText(status.revision)} />
      <Fact
        name="Raft index"
        text={`${integerText(status.appliedIndex)} applied${behind === 0 ? "" : `, ${integerText(behind)} behind`}`}
      />
      {status.isDefragmenting === true ? (
        <Defragmentation progress={status.defragmentation} />
      ) : null}
    </>
  );
}

function Defragmentation({ progress }: { readonly progress: DefragmentProgress | null }) {
  if (progress === null) return <Fact name="Now" text="defragmenting" />;
  const { doneBytes, totalBytes } = progress;
  return (
    <div>
      <dt>Now</dt>
      <dd>
        defragmenting{" "}
        <progress aria-label="Part that is defragmented" value={doneBytes} max={totalBytes} />{" "}
        {Math.floor((100 * doneBytes) / totalBytes)} % of {bytesText(totalBytes)}
      </dd>
    </div>
  );
}

function Fact({ name, text }: { readonly name: string; readonly text: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{text}</dd>
    </div>
  );
}

const UNKNOWN_HEALTH = { level: "limited", text: "Health unknown" };
const JOINING = {
  level: "limited",
  text: "Not serving yet: it is catching up, or it doesn't run. Its log says which.",
};

function healthOf(member: MemberReport, alarms: readonly RaisedAlarm[]) {
  const { id, isHealthy, status, integrity } = member;
  if (integrity?.repairing) return { level: "limited", text: "Repairing its store:" };
  if (isClosed(member)) return UNKNOWN_HEALTH;
  if (isJoining(member)) return JOINING;
  if (member.clientUrls.length === 0) return UNKNOWN_HEALTH;
  if (status === null) return { level: "bad", text: "Does not answer: see whether it runs." };
  if (!isHealthy) return { level: "bad", text: "Not healthy" };
  if (integrity?.corruption) return { level: "bad", text: "Corrupt, but still serving:" };
  const own = alarms.find(({ memberId }) => memberId === id)?.alarm;
  if (own !== undefined) return { level: "bad", text: `Has raised the ${own} alarm` };
  const other = alarms[0]?.alarm;
  if (other !== undefined)
    return { level: "limited", text: `Limited by another member's ${other}` };
  return { level: "good", text: "Healthy" };
}

/** A learner publishes its client URLs once it has caught up. From then on, it should respond. */
function isJoining({ isLearner, clientUrls }: MemberReport): boolean {
  return isLearner && clientUrls.length === 0;
}

/** The member runs, but the console's host won't talk to it, or it has forgotten the sign-in. */
function isClosed({ status, problem }: MemberReport): boolean {
  const text = problem ?? "";
  return status === null && (UNTRUSTED_CERTIFICATE.test(text) || /invalid auth token/.test(text));
}

function roleOf(member: MemberReport): string {
  const { isLeader, isLearner, status } = member;
  // The others go on naming a stopped leader until they have elected another.
  if (status === null && !isClosed(member) && !isLearner) return "Away";
  return isLeader ? "Leader" : isLearner ? "Learner" : "Follower";
}
