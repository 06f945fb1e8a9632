import { basename } from "node:path";

export type ProgramName = "kvorum" | "etcd";

/**
 * The name by which the server was called. It is "etcd" through a link of that name. A launcher
 * that execs the server by another path passes the name on in KVORUM_CALLED_AS.
 */
export function programName(): ProgramName {
  const name = process.env.KVORUM_CALLED_AS || basename(process.argv[1] ?? "");
  return name === "etcd" ? "etcd" : "kvorum";
}
