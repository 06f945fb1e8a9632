import { browserClock } from "./browser-clock.ts";

/** How long the object URL is kept: the download that the click starts must read it first. */
const KEPT_MS = 60_000;

/** Offers the bytes as a file, as a link with `download` does. */
export function saveFile(name: string, parts: readonly Uint8Array<ArrayBuffer>[]): void {
  const address = URL.createObjectURL(new Blob([...parts], { type: "application/octet-stream" }));
  const link = document.createElement("a");
  link.href = address;
  link.download = name;
  link.click();
  // A session's clock would stop at a sign-out, and the bytes would stay.
  browserClock.after(KEPT_MS, () => URL.revokeObjectURL(address));
}
