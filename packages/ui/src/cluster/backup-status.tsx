import type { MemberReport } from "../host-api.js";
import { integerText, secondsText } from "../parts/number-text.js";
import { memberText } from "./alarms.js";

const LAG_SECONDS_MAX = 60;

/** The continuous backup's lag and errors; nothing if no member has it on. */
export function BackupStatus({ members }: { readonly members: readonly MemberReport[] }) {
  const all = members.flatMap(({ id, name, backup }) =>
    backup === null ? [] : [{ ...backup, member: memberText(id, name) }],
  );
  // The others learn of uploads late, so the smallest lag is the most accurate.
  const best =
    all.find(({ isActive }) => isActive) ?? all.toSorted((a, b) => a.lagSeconds - b.lagSeconds)[0];
  if (best === undefined) return null;
  const failing = all.filter(({ lastError }) => lastError !== null);
  const isGood = best.isActive && best.lagSeconds <= LAG_SECONDS_MAX && failing.length === 0;
  return (
    <section class="backup" aria-label="Backup">
      <h2>Backup</h2>
      <p class={isGood ? "health good" : "health bad"}>
        Lag {secondsText(best.lagSeconds)}
        {best.revision === null ? "" : `, archived up to revision ${integerText(best.revision)}`}.{" "}
        {best.isActive
          ? `Uploaded by ${best.member}.`
          : "No member uploads: that needs a leader that runs Kvorum with --backup-url."}
      </p>
      {failing.map(({ member, lastError }) => (
        <p key={member} class="failure">
          <strong>Last error on {member}:</strong> {lastError}
        </p>
      ))}
    </section>
  );
}
