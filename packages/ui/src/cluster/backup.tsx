import { useCallback } from "preact/hooks";
import type { MemberReport, MembersResponse } from "../host-api.ts";
import { integerText, secondsText } from "../parts/number-text.ts";
import { usePolledResponse } from "../parts/use-response.ts";
import { fragmentOfPlace } from "../place.ts";
import { useShell } from "../shell.ts";
import { memberText } from "./alarms.tsx";

/** Source: the alert KvorumBackupBehind. */
const LAG_SECONDS_MAX = 60;
/** Each poll reads the metrics of all members. */
const BANNER_EVERY_MS = 10_000;

/** The continuous backup's lag and errors; nothing if no member has it on. */
export function BackupStatus({ members }: { readonly members: readonly MemberReport[] }) {
  if (members.every(({ backup }) => backup === null)) return null;
  const { uploader, lagSeconds, revision, failing } = backupOf(members);
  const isGood = uploader !== undefined && lagSeconds <= LAG_SECONDS_MAX && failing.length === 0;
  const hasLeader = members.some(({ isLeader, isHealthy }) => isLeader && isHealthy);
  return (
    <section class="backup" aria-label="Backup">
      <h2>Backup</h2>
      <p class={isGood ? "health good" : "health bad"}>
        Lag {lagSeconds === Infinity ? "unknown" : secondsText(lagSeconds)}
        {revision === 0 ? "" : `, archived up to revision ${integerText(revision)}`}.{" "}
        {uploader === undefined
          ? `No member uploads${hasLeader ? "" : ", since the cluster has no working leader"}.`
          : `Uploaded by ${uploader.member}.`}
      </p>
      {failing.map(({ member, lastError }) => (
        <p key={member} class="failure">
          <strong>Last error on {member}:</strong> {lastError}
        </p>
      ))}
    </section>
  );
}

/** Warns of a failing backup. It has its own poll, since a frozen member must not delay the summary. */
export function BackupBanner() {
  const { gateway } = useShell();
  const ask = useCallback(
    (signal: AbortSignal) =>
      gateway.host<MembersResponse>("members", { signal, isPolling: true, neverPrompts: true }),
    [gateway],
  );
  const [result] = usePolledResponse(ask, { everyMs: BANNER_EVERY_MS });
  const { lagSeconds, failing } = backupOf(result.value.value?.members ?? []);
  const isBehind = lagSeconds > LAG_SECONDS_MAX && lagSeconds !== Infinity;
  if (failing.length === 0 && !isBehind) return null;
  const names = failing.map(({ member }) => member).join(", ");
  return (
    <div class="alarms">
      <p role="alert">
        <strong>
          The backup {names ? `fails on ${names}` : `is ${secondsText(lagSeconds)} behind`}
        </strong>
        : a restore may lack recent changes.{" "}
        <a href={fragmentOfPlace({ screen: "cluster", key: undefined })}>See its state</a>
      </p>
    </div>
  );
}

/** A lag that no member knows is infinite. */
function backupOf(members: readonly MemberReport[]) {
  const all = members.flatMap(({ id, name, backup }) =>
    backup === null ? [] : [{ ...backup, member: memberText(id, name) }],
  );
  const uploader = all.find(({ isActive }) => isActive);
  // The others learn of uploads late, so the smallest lag is the most accurate.
  const lagSeconds =
    uploader?.lagSeconds ?? Math.min(...all.map((of) => of.lagSeconds ?? Infinity));
  const revision = uploader?.revision ?? Math.max(...all.map((of) => of.revision ?? 0));
  return { uploader, lagSeconds, revision, failing: all.filter((of) => of.lastError !== null) };
}
