import { unseal } from "../format/envelope.ts";
import type { Manifest, SegmentHeader } from "../format/headers.ts";
import { parseName, partName, timelineOf } from "../format/names.ts";
import type { FaultyTarget } from "./faulty-target.ts";

/** What a target's objects allow, worked out from all of them at once and without the readers. */
export interface Holdings {
  /** The indexes whose state can be rebuilt, by timeline. */
  readonly restorable: ReadonlyMap<string, ReadonlySet<number>>;
  /** The last index that a segment or a manifest has, by timeline. */
  readonly ends: ReadonlyMap<string, number>;
}

const headers = new WeakMap<Uint8Array, unknown>();

export function holdingsOf(target: FaultyTarget, key: Parameters<typeof unseal>[2]): Holdings {
  const markers = new Map<string, number>();
  const segments: { window: string; first: number; last: number }[] = [];
  const bases: { window: string; manifest: Manifest }[] = [];
  const isIntact = (name: string) => target.genuine.has(target.objects.get(name)!);
  for (const [name, bytes] of target.objects) {
    const parsed = parseName(name);
    if (parsed === undefined) continue;
    const { window } = parsed;
    if (parsed.kind === "marker")
      markers.set(window, Math.max(markers.get(window) ?? 0, parsed.from));
    if (!isIntact(name)) continue;
    if (!headers.has(bytes)) headers.set(bytes, unseal(name, bytes, key).header);
    const header = headers.get(bytes);
    if (parsed.kind === "manifest") bases.push({ window, manifest: header as Manifest });
    if (parsed.kind === "segment") {
      segments.push({ window, first: parsed.first, last: (header as SegmentHeader).last });
    }
  }
  segments.sort((a, b) => a.first - b.first);
  const restorable = new Map<string, Set<number>>();
  const ends = new Map<string, number>();
  const reach = (window: string, index: number) =>
    ends.set(timelineOf(window), Math.max(ends.get(timelineOf(window)) ?? 0, index));
  for (const { window, last } of segments) reach(window, last);
  for (const { window, manifest } of bases) {
    const { mark, parts } = manifest;
    reach(window, mark.index);
    const names = Array.from({ length: parts }, (_, part) => partName(window, mark, part));
    if (mark.index < (markers.get(window) ?? 0) || !names.every(isIntact)) continue;
    let end = mark.index;
    for (const segment of segments) {
      if (segment.window === window && segment.first <= end + 1) end = Math.max(end, segment.last);
    }
    const indexes = restorable.get(timelineOf(window)) ?? new Set();
    for (let index = mark.index; index <= end; index++) indexes.add(index);
    restorable.set(timelineOf(window), indexes);
  }
  return { restorable, ends };
}
