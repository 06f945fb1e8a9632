import { asBuffer, goQuote, hexId } from "@kvorum/base";
import type { ResponseHeader } from "@kvorum/client";
import { CtlError } from "../../cli/ctl-error.ts";
import type { GoJson } from "../../output/go-json.ts";
import type { Rows } from "../../output/rows.ts";
import { drawTable } from "../../output/table.ts";
import type { CtlContext } from "../context.ts";

/** How the verbs that etcdctl lacks print: as columns, as a table, or as JSON. */
export class Report {
  readonly isJson: boolean;
  readonly #context: CtlContext;

  /** @throws CtlError "badFeature" for another format */
  constructor(context: CtlContext) {
    const { format } = context.display;
    if (!["simple", "table", "json"].includes(format)) {
      throw new CtlError("badFeature", `${format} not supported as output format`);
    }
    this.isJson = format === "json";
    this.#context = context;
  }

  line(text = ""): void {
    this.#context.io.stdout.write(`${text}\n`);
  }

  /** Stored bytes as text that is safe in a terminal. Quoted unless they are one plain word. */
  text(bytes: Uint8Array): string {
    if (this.#context.flags.hex) return asBuffer(bytes).toString("hex").replace(/../g, "\\x$&");
    const quoted = goQuote(bytes);
    return /^"[^\\ ]+"$/.test(quoted) ? quoted.slice(1, -1) : quoted;
  }

  /** The last column is not padded, since it may hold keys of any length. */
  columns({ head, rows }: Rows): void {
    if (this.#context.display.format === "table") {
      this.line(drawTable({ head, rows }));
      return;
    }
    const widths = head.map((title, i) =>
      rows.reduce((width, row) => Math.max(width, row[i]!.length), title.length),
    );
    const last = head.length - 1;
    for (const row of [head.map((title) => title.toUpperCase()), ...rows]) {
      this.line(row.map((cell, i) => (i < last ? cell.padStart(widths[i]!) : cell)).join("  "));
    }
  }

  header({ clusterId, memberId, revision, raftTerm }: ResponseHeader): GoJson {
    const ids = { cluster_id: this.id(clusterId), member_id: this.id(memberId) };
    return { ...ids, revision, raft_term: raftTerm };
  }

  /** A member's or a cluster's id in JSON. */
  id(value: bigint): GoJson {
    return this.#context.flags.hex ? hexId(value) : value;
  }
}

/** RFC 3339 in UTC, which --to-time accepts; undefined for 0. */
export function timeText(timeMs: number): string | undefined {
  return timeMs === 0 ? undefined : new Date(timeMs).toISOString();
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Text from a server, made safe for a terminal. */
export function escaped(text: string): string {
  return goQuote(text).slice(1, -1);
}
