import { nameText } from "../api/key-text.ts";
import type { RaisedAlarm, SummaryResponse } from "../host-api.ts";
import { idText } from "../parts/number-text.ts";
import { fragmentOfPlace } from "../place.ts";

/** The raised alarms, above a view: one line for each kind. */
export function AlarmBanner({ alarms }: Pick<SummaryResponse, "alarms">) {
  const kinds = [...new Set(alarms.map(({ alarm }) => alarm))];
  return (
    <div class="alarms">
      {kinds.map((kind) => (
        <p key={kind} role="alert">
          <strong>{kind}</strong> on{" "}
          {alarms
            .filter(({ alarm }) => alarm === kind)
            .map(({ memberId, memberName }) => memberText(memberId, memberName))
            .join(", ")}
          : {EFFECTS[kind]}.{" "}
          {kind === "NOSPACE" ? (
            <a href={fragmentOfPlace({ screen: "usage", key: undefined })}>See what fills it</a>
          ) : null}{" "}
          <a href={fragmentOfPlace({ screen: "cluster", key: undefined })}>Resolve the alarm</a>
        </p>
      ))}
    </div>
  );
}

/** What an alarm means for the whole cluster, whichever member raised it. */
const EFFECTS: Readonly<Record<RaisedAlarm["alarm"], string>> = {
  NOSPACE: "the cluster accepts only reads and deletes",
  CORRUPT: "the cluster refuses reads and writes",
};

/** A member's name, or its id if it has none. */
export function memberText(id: string, name = ""): string {
  return name === "" ? idText(id) : nameText(name);
}
