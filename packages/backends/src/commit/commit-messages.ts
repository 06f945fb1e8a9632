import type { SentError } from "../errors/sent-error.js";

/** A store's requests to its commit thread, which answers them in order. */
export type CommitRequest<Work> =
  /**
   * The first `length` bytes of `packed` are the operations. The answer returns the buffer, so that
   * the main thread frees it: that thread collects garbage far more often.
   */
  | {
      readonly id: number;
      readonly kind: "commit";
      readonly packed: ArrayBuffer;
      readonly length: number;
    }
  /** An engine-specific request. */
  | { readonly id: number; readonly kind: "work"; readonly work: Work }
  | { readonly id: number; readonly kind: "close" };

export type CommitAnswer<Result> =
  | { readonly id: number; readonly result: Result; readonly packed?: ArrayBuffer }
  | { readonly id: number; readonly error: SentError }
  | { readonly id: number; readonly closed: true };

/** An unsolicited warning for the server log. */
export interface CommitWarning {
  readonly warning: string;
}
