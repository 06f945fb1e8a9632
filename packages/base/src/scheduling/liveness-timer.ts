import type { Clock, Timer } from "../clock.ts";

/** Parts of a wait. A pause of the process uses up one of them, however long it is. */
const PARTS = 4;

/**
 * Runs `onSilence` if the other side shows no sign of life within `delayMs`. Clear the timer when
 * it does.
 *
 * Use it for liveness timeouts. A process may be suspended, as in a paused virtual machine. Overdue
 * timers then fire before the sockets are read, where the response may have long been waiting. So
 * time counts only while the process runs, and pending input is read before the timeout fires.
 */
export function startLivenessTimer(
  clock: Pick<Clock, "after" | "soon">,
  delayMs: number,
  onSilence: () => void,
): Timer {
  let partsLeft = PARTS;
  let isCleared = false;
  let timer: Timer;
  const next = (): void => {
    timer = clock.after(delayMs / PARTS, () => {
      if (--partsLeft > 0) next();
      else clock.soon(judge);
    });
  };
  const judge = (): void => {
    if (!isCleared) onSilence();
  };
  next();
  return {
    clear() {
      isCleared = true;
      timer.clear();
    },
  };
}
