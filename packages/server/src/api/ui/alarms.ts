import type { RaisedAlarm } from "@kvorum/ui/host-api";

const ALARM = /memberID:\s*(\d+)\s+alarm:\s*(NOSPACE|CORRUPT)/;

/**
 * The alarms among the errors of Status responses, each once. The Alarm method would need a quorum,
 * and add an entry to the Raft log with every poll.
 */
export function alarmsOf(errors: readonly string[]): readonly RaisedAlarm[] {
  const alarms = new Map<string, RaisedAlarm>();
  for (const error of errors) {
    const [, memberId, alarm] = ALARM.exec(error) ?? [];
    if (memberId === undefined) continue;
    alarms.set(`${memberId} ${alarm}`, { memberId, alarm: alarm as RaisedAlarm["alarm"] });
  }
  return [...alarms.values()];
}

export function isAlarm(error: string): boolean {
  return ALARM.test(error);
}
