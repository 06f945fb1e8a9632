/**
 * The names of an archive's objects, and the terms that this package uses:
 *
 * - The target is the directory or the S3 bucket that holds the archive.
 * - A base is a full copy of the store. It consists of parts, and of a manifest that is written
 *   last.
 * - A segment holds consecutive entries of the Raft log. A restore replays them onto a base.
 * - A mark records the index and the revision that the cluster had reached at some time.
 * - A timeline is the backup of one cluster's history. A restore at a start continues it.
 * - A window is a part of a timeline without a gap: bases, and all entries since the first of them.
 * - A marker names the oldest base of a window that retention has kept.
 * - The owner record names the one cluster whose timeline a restore at a start takes.
 *
 * Numbers in names have 16 digits, so that names sort in numeric order.
 *
 *     owner/NUMBER                           owner record; the highest number counts
 *     windows/WINDOW-INDEX                   marker: the window is restorable from the base at INDEX
 *     WINDOW/bases/INDEX-REVISION-TIME       manifest of a base
 *     WINDOW/parts/INDEX-REVISION-TIME/N     its content
 *     WINDOW/log/00000000/0012/3456          segment, by its first index; folders stay small
 *
 *     WINDOW = TIMELINE-INDEX                the index of its first base
 *     TIMELINE = 20270103T131206Z-9f3c01ab   when it began, and 32 random bits
 */
import { randomBytes } from "node:crypto";
import type { LogIndex, MainRevision } from "@kvorum/base";
import { isCount, isTime } from "./headers.ts";

/** Identifies a base. Its name consists of these numbers. */
export interface BaseId {
  readonly index: LogIndex;
  readonly revision: MainRevision;
  readonly timeMs: number;
}

export type ObjectName =
  | { readonly kind: "marker"; readonly window: string; readonly from: LogIndex }
  | { readonly kind: "manifest" | "part"; readonly window: string; readonly base: BaseId }
  | { readonly kind: "segment"; readonly window: string; readonly first: LogIndex };

export const MARKERS = "windows/";
export const OWNER_RECORDS = "owner/";
/** A marker with this index says that retention is removing the whole window. */
export const RETIRED: LogIndex = Number.MAX_SAFE_INTEGER;

const WINDOW = String.raw`(\d{8}T\d{6}Z-[0-9a-f]{8}-\d{16})`;
const BASE = String.raw`(\d{16})-(\d{16})-(\d{16})`;
const MARKER_NAME = new RegExp(String.raw`^${MARKERS}${WINDOW}-(\d{16})$`);
const BASE_NAME = new RegExp(String.raw`^${WINDOW}/(?:bases/${BASE}|parts/${BASE}/\d{16})$`);
const SEGMENT_NAME = new RegExp(String.raw`^${WINDOW}/log/(\d{8}/\d{4}/\d{4})$`);
const OWNER_NAME = new RegExp(String.raw`^${OWNER_RECORDS}(\d{16})$`);
const WINDOW_NAME = new RegExp(`^${WINDOW}$`);

/** Parses an object's name; undefined if no archiver writes such a name. */
export function parseName(name: string): ObjectName | undefined {
  const parsed = matchName(name);
  return parsed !== undefined && hasValidNumbers(parsed) ? parsed : undefined;
}

/** Sixteen digits can exceed both a safe integer and the range of `Date`. */
function hasValidNumbers(name: ObjectName): boolean {
  if (name.kind === "segment") return isCount(name.first);
  if (name.kind === "marker") return isCount(name.from);
  return isCount(name.base.index) && isCount(name.base.revision) && isTime(name.base.timeMs);
}

function matchName(name: string): ObjectName | undefined {
  const segment = SEGMENT_NAME.exec(name);
  if (segment !== null) {
    return { kind: "segment", window: segment[1]!, first: Number(segment[2]!.replaceAll("/", "")) };
  }
  const marker = MARKER_NAME.exec(name);
  if (marker !== null) return { kind: "marker", window: marker[1]!, from: Number(marker[2]) };
  const base = BASE_NAME.exec(name);
  if (base === null) return undefined;
  const isManifest = base[2] !== undefined;
  const [index = 0, revision = 0, timeMs = 0] = base.slice(isManifest ? 2 : 5).map(Number);
  const kind = isManifest ? "manifest" : "part";
  return { kind, window: base[1]!, base: { index, revision, timeMs } };
}

export function newTimeline(wallMs: number): string {
  return `${secondText(wallMs)}-${randomBytes(4).toString("hex")}`;
}

/** Whether the window's timeline began in a later second than this time. */
export function beganAfter(window: string, wallMs: number): boolean {
  return window.slice(0, window.indexOf("-")) > secondText(wallMs);
}

function secondText(wallMs: number): string {
  return new Date(wallMs).toISOString().replaceAll(/[-:]|\.\d+/g, "");
}

export function windowName(timeline: string, index: LogIndex): string {
  return `${timeline}-${digits(index)}`;
}

export function isWindowName(name: string): boolean {
  return WINDOW_NAME.test(name);
}

export function timelineOf(window: string): string {
  return window.slice(0, window.lastIndexOf("-"));
}

export function firstIndexOf(window: string): LogIndex {
  return Number(window.slice(window.lastIndexOf("-") + 1));
}

export function ownerName(number: number): string {
  return `${OWNER_RECORDS}${digits(number)}`;
}

/** Undefined unless this is the name of an owner record. */
export function ownerNumberOf(name: string): number | undefined {
  const number = Number(OWNER_NAME.exec(name)?.[1]);
  return isCount(number) ? number : undefined;
}

export function markerName(window: string, from: LogIndex): string {
  return `${MARKERS}${window}-${digits(from)}`;
}

export function manifestName(window: string, base: BaseId): string {
  return `${window}/bases/${baseText(base)}`;
}

/** The start of the manifest's name, for a base of which only the index is known. */
export function manifestPrefix(window: string, index: LogIndex): string {
  return `${window}/bases/${digits(index)}-`;
}

/** @param part counts from 0 */
export function partName(window: string, base: BaseId, part: number): string {
  return `${window}/parts/${baseText(base)}/${digits(part)}`;
}

export function segmentName(window: string, first: LogIndex): string {
  const text = digits(first);
  return `${window}/log/${text.slice(0, 8)}/${text.slice(8, 12)}/${text.slice(12)}`;
}

function baseText({ index, revision, timeMs }: BaseId): string {
  return [index, revision, timeMs].map(digits).join("-");
}

function digits(value: number): string {
  return String(value).padStart(16, "0");
}
