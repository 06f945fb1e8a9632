import { type ApiError, apiError, etcdserverpb } from "@kvorum/api";
import type { MainRevision } from "@kvorum/base";
import type { WatchHub } from "@kvorum/mvcc";

const { WatchResponse } = etcdserverpb;

export interface KeyWatch {
  readonly key: Uint8Array;
  /** Absent: `key` alone. */
  readonly rangeEnd?: Uint8Array;
  readonly startRevision: MainRevision;
  readonly filters?: etcdserverpb.WatchCreateRequest_FilterType[];
  /** Aborting it ends the watch with its reason, which is an ApiError. */
  readonly signal: AbortSignal;
  /**
   * Receives each response that has events. "done" ends the watch; "wait" pauses it until `resume`
   * is called. An error that it throws also ends the watch.
   */
  readonly take: (
    response: etcdserverpb.WatchResponse,
    resume: () => void,
  ) => "done" | "more" | "wait";
}

/**
 * A watch by the member itself. Each has its own stream in the hub, so a waiting watch blocks no
 * other. Permissions are not checked: these keys have just been read on the client's behalf.
 * @throws ApiError "compacted" when what it must read is gone; the signal's reason
 */
export function watchKeys(hub: WatchHub, watch: KeyWatch): Promise<void> {
  const { key, rangeEnd = NO_BYTES, startRevision, filters = [], signal, take } = watch;
  return new Promise((resolve, reject) => {
    if (signal.aborted) {
      reject(signal.reason as ApiError);
      return;
    }
    const end = (error?: unknown) => {
      stream.close();
      signal.removeEventListener("abort", abort);
      if (error === undefined) resolve();
      else reject(error);
    };
    const abort = () => end(signal.reason);
    const resume = () => stream.drained();
    const receive = (parts: readonly Uint8Array[]): boolean => {
      const response = WatchResponse.decode(Buffer.concat(parts));
      if (response.canceled) end(apiError("compacted"));
      if (response.events.length === 0) return true;
      try {
        const what = take(response, resume);
        if (what === "done") end();
        return what === "more";
      } catch (error) {
        end(error);
        return false;
      }
    };
    const stream = hub.openStream({ output: { write: receive }, ...NOT_ASKED_FOR });
    signal.addEventListener("abort", abort);
    stream.create({ ...EMPTY_CREATE, key, rangeEnd, startRevision, filters });
  });
}

const NO_BYTES = new Uint8Array(0);

const EMPTY_CREATE = etcdserverpb.WatchCreateRequest.decode(NO_BYTES);

/** Turns off fragmentation and progress notifications. */
const NOT_ASKED_FOR = { fragmentBytes: Number.MAX_SAFE_INTEGER, progressIntervalMs: 0 };
