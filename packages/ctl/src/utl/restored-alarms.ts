import { enumName, etcdserverpb } from "@kvorum/api";
import { readBoltFile } from "@kvorum/backends/boltfile";
import { hexId } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import type { Io } from "../cli/io.ts";
import { consoleWarning } from "./console-line.ts";

const { AlarmMember, AlarmType } = etcdserverpb;

const EFFECTS: Readonly<Record<number, string>> = {
  [AlarmType.NOSPACE]: "it refuses puts. Free space or raise --quota-backend-bytes, and",
  [AlarmType.CORRUPT]: "it refuses all writes. Check that the restored data are sound, and",
};

/** Alarms are part of a snapshot, as in etcd, and stay raised in the cluster that is made from it. */
export async function warnOfAlarms(io: Io, snapshot: string): Promise<void> {
  const file = await nodeFileSystem.open(snapshot, "read");
  try {
    const bolt = await readBoltFile(file);
    if (!bolt.buckets.includes("alarm")) return;
    for await (const { keys } of bolt.scan("alarm")) {
      for (const { alarm, memberID } of keys.map((key) => AlarmMember.decode(key))) {
        const name = `${enumName(AlarmType, alarm) ?? alarm} of member ${hexId(memberID)}`;
        const remedy = `${EFFECTS[alarm] ?? "to clear it,"} run "kvorumctl alarm disarm" once it serves`;
        consoleWarning(io, `the restored cluster has the alarm ${name}: ${remedy}`);
      }
    }
  } finally {
    await file.close();
  }
}
