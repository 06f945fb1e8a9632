import { ApiError, apiError, apiErrorName } from "@kvorum/api";
import { BackendError } from "@kvorum/backends";
import { assert } from "@kvorum/base";
import { Status, type UnaryCall } from "@kvorum/grpc";
import type { AppliedResponse } from "../../../state-machine/apply/applied-response.ts";
import type { ProposalOwner } from "../../../state-machine/apply/pending-proposals.ts";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import { fail, type Responder } from "../response/responder.ts";

export interface CompactionOwnerOptions {
  readonly opened: OpenedStore;
  readonly responder: Responder;
}

/** A physical compaction gets its response when its deletions are done and committed. */
export class CompactionOwner implements ProposalOwner {
  readonly #call: UnaryCall;
  readonly #physical: boolean;
  readonly #options: CompactionOwnerOptions;

  constructor(call: UnaryCall, physical: boolean, options: CompactionOwnerOptions) {
    this.#call = call;
    this.#physical = physical;
    this.#options = options;
  }

  get client(): object {
    return this.#call.peer;
  }

  get isOver(): boolean {
    return this.#call.cancelled;
  }

  applied(response: AppliedResponse): void {
    assert(response.kind === "compaction", `a compaction got a response of kind ${response.kind}`);
    if (!this.#physical) {
      this.#respond();
      return;
    }
    const ended = response.done.catch((error: unknown) => error);
    void this.#afterDeletions(ended, () => this.#respond());
  }

  failed(error: ApiError): void {
    const refuse = () => fail(this.#call, error);
    // A client that retries after a time-out takes this refusal to mean "done", as with etcd.
    const isRepeated = this.#physical && apiErrorName(error.message) === "compacted";
    if (isRepeated) void this.#afterDeletions(this.#options.opened.store.compactionsDone(), refuse);
    else refuse();
  }

  /** @param ended resolves with the compaction's error, if any; the client is told that instead */
  async #afterDeletions(ended: Promise<unknown>, respond: () => void): Promise<void> {
    const { opened } = this.#options;
    let { store } = opened;
    let error = await ended;
    // A leader's snapshot has replaced the store. The new store includes the compaction.
    while (error !== undefined && store !== opened.store) {
      store = opened.store;
      error = await store.compactionsDone();
    }
    if (error === undefined) respond();
    else if (error instanceof BackendError && error.code !== "CLOSED")
      fail(this.#call, new ApiError(Status.UNKNOWN, error.message));
    else fail(this.#call, apiError("stopped"));
  }

  #respond(): void {
    this.#call.respond(this.#options.responder.withHeader(new Uint8Array(0)));
  }
}
