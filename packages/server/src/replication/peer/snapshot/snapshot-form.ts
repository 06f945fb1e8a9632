import type { IncomingHttpHeaders } from "node:http";
import { type Coding, RECORD_STREAM_FORM } from "@kvorum/backends/recordstream";

/**
 * The format in which a store is sent: etcd's db file, which every member accepts; records, for
 * Kvorum members; or the engine's files, for Kvorum members with the same engine.
 */
export type SnapshotForm = "database" | "records" | "files";

/** A member that doesn't know a path returns 404, and so never takes one form for another. */
export const SNAPSHOT_PATHS: Readonly<Record<SnapshotForm, string>> = {
  database: "/raft/snapshot",
  records: "/raft/snapshot/records",
  files: "/raft/snapshot/files",
};

/** What a member takes beside the db file. */
export interface TakenForms {
  readonly takesRecords: boolean;
  /** Its engine stores values that come compressed as they are. */
  readonly takesCompressed?: boolean | undefined;
  /** The engine and the form of its files, which it sends and takes; undefined when it does neither. */
  readonly fileForm: string | undefined;
}

/** etcd passes these over. */
const RECORDS_HEADER = "X-Kvorum-Snapshot-Form";
const VALUES_HEADER = "X-Kvorum-Snapshot-Values";
const FILES_HEADER = "X-Kvorum-Snapshot-Files";

/** What a member's requests to the others say of it. */
export function formHeaders(forms: TakenForms): Record<string, string> {
  const { takesRecords, takesCompressed, fileForm } = forms;
  return {
    ...(takesRecords ? { [RECORDS_HEADER]: RECORD_STREAM_FORM } : {}),
    ...(takesCompressed ? { [VALUES_HEADER]: "zstd" } : {}),
    ...(fileForm === undefined ? {} : { [FILES_HEADER]: fileForm }),
  };
}

/** The fastest form this member can send to a request's sender, which also takes slower forms. */
export function formFor(headers: IncomingHttpHeaders, { fileForm }: TakenForms): SnapshotForm {
  if (headers[RECORDS_HEADER.toLowerCase()] !== RECORD_STREAM_FORM) return "database";
  const isSame = fileForm !== undefined && headers[FILES_HEADER.toLowerCase()] === fileForm;
  return isSame ? "files" : "records";
}

/** The quickest coding of records that the sender of a request reads. */
export function codingFor(headers: IncomingHttpHeaders): Coding {
  return headers[VALUES_HEADER.toLowerCase()] === "zstd" ? "zstd+sealed" : "zstd";
}
