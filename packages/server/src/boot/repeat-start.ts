import { StartAgain } from "../shared/start-error.ts";
import type { MemberOptions } from "./member-options.ts";

/**
 * Calls `start` again for as long as it throws `StartAgain`. This is the only way in which a start
 * begins again: after a repair, after a restore, or when files have appeared in an empty directory.
 * @param start must have closed everything that it has opened when it throws
 */
export async function repeatStart<Started>(
  { phase, logger, onEmpty }: Pick<MemberOptions, "phase" | "logger" | "onEmpty">,
  start: (attempt: number) => Promise<Started>,
): Promise<Started> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await start(attempt);
    } catch (error) {
      if (!(error instanceof StartAgain)) throw error;
      logger.info("beginning the start again", { reason: error.message });
      phase.enter("opening");
      onEmpty?.(undefined);
    }
  }
}
