import { signal } from "@preact/signals";
import { type Bytes, bytesToBase64 } from "../api/bytes.ts";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import type { Diagnostics } from "../api/diagnostics.ts";
import type { WireKeyValue } from "../api/messages.ts";
import { keyValueOf } from "../api/store.ts";
import { STEP_LINES, type VersionLine, type Versions, type VersionsEnd } from "./versions.ts";

export interface RecordedVersionsOptions {
  readonly diagnostics: Pick<Diagnostics, "call">;
  readonly key: Bytes;
  /** The newest revision to include; 0: all. */
  readonly revision: number;
}

/** A key's versions as a member of Kvorum reports them, with times and deletions. */
export class RecordedVersions implements Versions {
  readonly lines = signal<readonly VersionLine[]>([]);
  readonly end = signal<VersionsEnd | undefined>(undefined);
  readonly isReading = signal(false);
  readonly error = signal<CallError | undefined>(undefined);
  readonly needsSearch = false;
  readonly #options: RecordedVersionsOptions;
  readonly #aborter = new AbortController();

  constructor(options: RecordedVersionsOptions) {
    this.#options = options;
  }

  start(): Promise<void> {
    return this.more();
  }

  async more(): Promise<void> {
    if (this.isReading.peek()) return;
    const { diagnostics, key, revision } = this.#options;
    const before = this.lines.peek().at(-1)?.revision ?? (revision === 0 ? 0 : revision + 1);
    const request = {
      key: bytesToBase64(key),
      before_revision: String(before),
      limit: String(STEP_LINES),
      with_values: true,
    };
    this.isReading.value = true;
    this.error.value = undefined;
    try {
      const options = { signal: this.#aborter.signal };
      const response = await diagnostics.call<KeyHistoryResponse>("keyhistory", request, options);
      const lines = (response.versions ?? []).map((version) => lineOf(key, version));
      this.lines.value = [...this.lines.peek(), ...lines];
      if (response.more === true) return;
      const compacted = Number(response.compact_revision ?? 0);
      this.end.value =
        compacted > 0 ? { kind: "compacted", revision: compacted } : { kind: "created" };
    } catch (error) {
      this.error.value = callErrorOf(error);
    } finally {
      this.isReading.value = false;
    }
  }

  stop(): void {
    this.#aborter.abort();
  }
}

interface WireVersion extends WireKeyValue {
  readonly revision?: string;
  readonly time_ms?: string;
  readonly deleted?: boolean;
}

interface KeyHistoryResponse {
  readonly versions?: readonly WireVersion[];
  readonly more?: boolean;
  readonly compact_revision?: string;
}

function lineOf(key: Bytes, wire: WireVersion): VersionLine {
  const revision = Number(wire.revision);
  const timeMs = Number(wire.time_ms ?? 0) || undefined;
  if (wire.deleted === true) return { kind: "deleted", revision, timeMs };
  const version = { ...keyValueOf(wire), key, modRevision: revision };
  return { kind: "version", revision, timeMs, version };
}
