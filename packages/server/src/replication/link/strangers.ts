import type { kvorumpb } from "@kvorum/api";
import { type Clock, hexId } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";
import { peerLimits } from "../peer/limits.ts";

interface Sighted {
  readonly stranger: kvorumpb.Stranger;
  readonly seenMs: number;
  readonly loggedMs: number;
}

const CALLED = "a member of another cluster calls this one";
const LISTED = "a member of another cluster responds at a URL of --join";
const REMEDY =
  "find out which cluster has the right data, then stop the members of the other and empty their " +
  "directories; or correct the URLs. This member keeps serving, since it may be the right one";

/** The members of other clusters that have recently called this one, or responded at a listed URL. */
export class Strangers {
  readonly #options: { readonly clock: Clock; readonly logger: Logger };
  readonly #sighted = new Map<string, Sighted>();

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.#options = options;
  }

  /** Logs a stranger when it is first seen, and then once in `peerLimits.reminderMs`. */
  note(stranger: kvorumpb.Stranger): void {
    const { clock, logger } = this.#options;
    const { clusterId, url, hasCalled } = stranger;
    const key = `${clusterId} ${hasCalled} ${url}`;
    const known = this.#sighted.get(key);
    if (known === undefined && this.recent().length >= peerLimits.remotesMax) return;
    const seenMs = clock.nowMs();
    const isDue = known === undefined || seenMs - known.loggedMs >= peerLimits.reminderMs;
    this.#sighted.set(key, { stranger, seenMs, loggedMs: isDue ? seenMs : known.loggedMs });
    if (!isDue) return;
    const fields = { "remote-peer-cluster-id": hexId(clusterId), url, remedy: REMEDY };
    logger.error(hasCalled ? CALLED : LISTED, fields);
  }

  /** Those of the last `peerLimits.strangerMs`. */
  recent(): kvorumpb.Stranger[] {
    const oldestMs = this.#options.clock.nowMs() - peerLimits.strangerMs;
    for (const [key, { seenMs }] of this.#sighted) if (seenMs < oldestMs) this.#sighted.delete(key);
    return [...this.#sighted.values()].map(({ stranger }) => stranger);
  }
}
