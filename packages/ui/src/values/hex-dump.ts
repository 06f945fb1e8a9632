import type { Bytes } from "../api/bytes.ts";

const LINE_BYTES = 16;

/** A hex dump with sixteen bytes per line: offset, bytes and printable characters. */
export function hexDump(bytes: Bytes): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += LINE_BYTES) {
    const line = [...bytes.slice(at, at + LINE_BYTES)];
    const hex = line.map((c) => c.charCodeAt(0).toString(16).padStart(2, "0"));
    const halves = [hex.slice(0, 8).join(" "), hex.slice(8).join(" ")].join("  ");
    const text = line.map((c) => (c >= " " && c <= "~" ? c : "·")).join("");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${halves.padEnd(48)}  ${text}`);
  }
  return lines.join("\n");
}
