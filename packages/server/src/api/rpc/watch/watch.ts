import { ApiError, apiError, decodeMessage, etcdserverpb } from "@kvorum/api";
import type { Clock, Prng } from "@kvorum/base";
import { type Method, Status, type StreamCall } from "@kvorum/grpc";
import type { WatchHub, WatchStream } from "@kvorum/mvcc";
import type { ReadIndexQueue } from "../../../replication/consensus/read-index.ts";
import { type AuthInfo, NOBODY } from "../../../state-machine/auth/auth-info.ts";
import type { AuthStore } from "../../../state-machine/auth/auth-store.ts";
import { recordOf } from "../call/call-hook.ts";
import type { ClientShares, StreamAccount } from "../call/client-shares.ts";
import { failWith } from "../call/guard.ts";
import type { Identities } from "../call/identities.ts";
import { HISTORY, requireHistory, type WatchHistory } from "./watch-history.ts";
import { CallWatchOutput } from "./watch-output.ts";

export interface WatchServiceOptions {
  readonly hub: WatchHub;
  readonly history: WatchHistory;
  readonly auth: AuthStore;
  readonly identities: Identities;
  readonly reads: Pick<ReadIndexQueue, "wait">;
  /** --max-request-bytes + 512 KiB */
  readonly fragmentBytes: number;
  /** --watch-progress-notify-interval; up to a tenth is added for each stream. */
  readonly progressIntervalMs: number;
  /** If absent, every watch is admitted. */
  readonly shares?: Pick<ClientShares, "watchAccountOf">;
  readonly prng: Prng;
  readonly clock: Clock;
}

/** A call's stream in the hub, and how to end both with an error. */
interface Served {
  readonly stream: WatchStream;
  readonly end: (error: unknown) => void;
  readonly account: StreamAccount | undefined;
}

/** etcdserverpb.Watch: connects the hub's streams to the transport's streams. */
export class WatchService {
  readonly #options: WatchServiceOptions;

  constructor(options: WatchServiceOptions) {
    this.#options = options;
  }

  methods(): [string, Method][] {
    return [["/etcdserverpb.Watch/Watch", { kind: "stream", open: (call) => this.#open(call) }]];
  }

  /** A client that half-closes keeps its watches; the stream ends when the client goes. */
  #open(call: StreamCall): void {
    const { hub, fragmentBytes, progressIntervalMs, prng, clock } = this.#options;
    const output: CallWatchOutput = new CallWatchOutput({
      call,
      clock,
      onDrained: () => stream.drained(),
      onEnd: () => stream.close(),
    });
    const account = this.#options.shares?.watchAccountOf(call);
    const stream = hub.openStream({
      output,
      group: call.peer,
      account,
      fragmentBytes,
      progressIntervalMs: progressIntervalMs * (1 + prng.float() / 10),
    });
    recordOf(call)?.watches(stream);
    const end = (error: unknown) => {
      output.end();
      failWith(call, error);
    };
    const served = { stream, end, account };
    this.#follow(call, served, undefined);
    call.onMessage = (message) => {
      try {
        const { requestUnion } = decodeMessage(etcdserverpb.WatchRequest, message);
        switch (requestUnion?.$case) {
          case "createRequest": {
            const created = this.#create(call, served, requestUnion.value);
            // Later requests must not overtake this one.
            if (created !== undefined) call.pause();
            created?.then(() => call.resume(), end);
            break;
          }
          case "cancelRequest":
            stream.cancel(requestUnion.value.watchId);
            break;
          case "progressRequest":
            stream.requestProgress();
            break;
          default:
            break;
        }
        call.isFeed = stream.canKeepPace;
      } catch (error) {
        end(error);
      }
    };
    this.#checkHistory(call, end);
  }

  /** Holds back the requests of a stream until its client's history is known to fit. */
  #checkHistory(call: StreamCall, end: (error: unknown) => void): void {
    const seen = call.metadata.get(HISTORY);
    if (seen === undefined) return;
    const { history } = this.#options;
    call.pause();
    requireHistory(history, seen).then(() => {
      // The check may have waited for the member to catch up, so the token is taken only now.
      call.sendMetadata(HISTORY, history.token());
      call.resume();
    }, end);
  }

  /**
   * A refusal ends only this watch. UNAVAILABLE ends the stream, so that the client opens another.
   */
  #create(
    call: StreamCall,
    served: Served,
    request: etcdserverpb.WatchCreateRequest,
  ): Promise<void> | undefined {
    const { auth, identities } = this.#options;
    const { stream, account } = served;
    const admit = (): Promise<void> | undefined => {
      const reclaimed = account?.reclaim(request.key.length + request.rangeEnd.length);
      if (reclaimed === undefined) stream.create(request);
      // It begins again, since permissions may change during the wait.
      return reclaimed?.then(() => this.#create(call, served, request));
    };
    if (!identities.areNeeded) return admit();
    const key = request.key.length === 0 ? LEAST_KEY : request.key;
    const create = (who: AuthInfo = NOBODY) => {
      const refusal = auth.accessRefusal(who, "read", { key, rangeEnd: request.rangeEnd });
      if (refusal !== undefined) return deny(apiError(refusal));
      this.#follow(call, served, who);
      return admit();
    };
    const deny = (error: unknown): undefined => {
      if (!(error instanceof ApiError) || error.code === Status.UNAVAILABLE) throw error;
      recordOf(call)?.watchDenied(request, error);
      stream.create(request, { denied: statusText(error) });
    };
    try {
      const found = identities.of(call);
      if (!(found instanceof Promise)) return create(found);
      return found
        .catch((error: unknown) => this.#identifyCaughtUp(call, error))
        .then(create, deny);
    } catch (error) {
      return deny(error);
    }
  }

  /**
   * After each change of users or roles, cancels the watches that the caller may no longer read. A
   * new password ends the stream with UNAVAILABLE instead, so that a client that knows the password
   * logs in and resumes its watches.
   */
  #follow(call: StreamCall, { stream, end }: Served, began: AuthInfo | undefined): void {
    const { auth, identities } = this.#options;
    identities.follow(call, began, (who) => {
      if (who === undefined && began && auth.records.user(began.username)) {
        // Without it, a quiet watch would resume at a revision that may be compacted.
        stream.requestProgress();
        end(new ApiError(Status.UNAVAILABLE, "the user has a new password: log in again"));
      } else if (auth.adminRefusal(who) !== undefined) {
        this.#cancelUnreadable(call, stream, who);
      }
      return true;
    });
  }

  #cancelUnreadable(call: StreamCall, stream: WatchStream, who = NOBODY): void {
    const { auth } = this.#options;
    const denied = stream.watchesWhere((range) => !!auth.accessRefusal(who, "read", range));
    if (denied.length === 0) return;
    const error = apiError("permissionDenied");
    for (const watch of denied) {
      recordOf(call)?.watchDenied(etcdserverpb.WatchCreateRequest.fromPartial(watch), error);
      stream.cancel(watch.watchId, { denied: statusText(error) });
    }
  }

  /**
   * The Go client never retries a refused watch, so a member that is merely behind must not report
   * a token as invalid.
   * @throws ApiError `refusal` if it was justified; UNAVAILABLE if the member can't catch up
   */
  async #identifyCaughtUp(call: StreamCall, refusal: unknown): Promise<AuthInfo | undefined> {
    const { identities, reads } = this.#options;
    if (!identities.isAhead(call)) throw refusal;
    await new Promise<void>((ready, failed) => reads.wait({ ready, failed }));
    // The token is from before a restore.
    if (identities.isAhead(call)) throw refusal;
    return identities.of(call);
  }
}

const LEAST_KEY = Buffer.from([0]);

/** Formats a gRPC error as Go prints it. */
function statusText({ code, message }: ApiError): string {
  return `rpc error: code = ${CODE_NAMES[code] ?? code} desc = ${message}`;
}

const CODE_NAMES: Readonly<Record<number, string>> = {
  3: "InvalidArgument",
  7: "PermissionDenied",
  16: "Unauthenticated",
};
