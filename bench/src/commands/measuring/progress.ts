import { nodeClock } from "@kvorum/base/node";
import { SingleBar } from "cli-progress";

/** Tells on stderr how far a run is. */
export interface Progress {
  onStep(step: string, done: number, total: number): void;
  /** Clears the bar. */
  stop(): void;
}

/** Lines a run without a terminal prints at most, so that a log stays readable. */
const LINES_MAX = 40;

/**
 * A bar on a terminal, which is gone when the run is over; a line now and then elsewhere.
 * @param timedSeconds what the run is known to take at least
 */
export function createProgress(timedSeconds = 0): Progress {
  const startMs = nodeClock.nowMs();
  const elapsedSeconds = (): number => (nodeClock.nowMs() - startMs) / 1000;
  let wholeSeconds = timedSeconds;
  const left = (): string => timeLeftText(wholeSeconds - elapsedSeconds());
  const { onStep, stop } = process.stderr.isTTY ? createBar(left) : createLines(left);
  return {
    onStep(step, done, total) {
      // Steps differ in length, and the first ones only start servers.
      const byStepsSeconds = done === 0 ? 0 : (elapsedSeconds() * total) / done;
      wholeSeconds = done === total ? 0 : Math.max(timedSeconds, byStepsSeconds);
      onStep(step, done, total);
    },
    stop,
  };
}

/** ", about 3 min left"; "" if there is no estimate, or a step has outlasted it. */
function timeLeftText(seconds: number): string {
  if (seconds < 1) return "";
  if (seconds < 90) return `, about ${Math.round(seconds)} s left`;
  return `, about ${Math.round(seconds / 60)} min left`;
}

function createBar(left: () => string): Progress {
  const bar = new SingleBar({
    format: "{bar} {value} of {total} steps{left}: {step}",
    clearOnComplete: true,
    hideCursor: true,
    barsize: 24,
    stream: process.stderr,
  });
  // A step may last for minutes.
  const timer = nodeClock.every(1000, () => bar.isActive && bar.update({ left: left() }));
  return {
    onStep(step, done, total) {
      if (bar.isActive) bar.update(done, { step, left: left() });
      else bar.start(total, done, { step, left: left() });
    },
    stop() {
      timer.clear();
      bar.stop();
    },
  };
}

function createLines(left: () => string): Progress {
  let next = 0;
  return {
    onStep(step, done, total) {
      if (done < next) return;
      process.stderr.write(`${done} of ${total} steps${left()}: ${step}\n`);
      next = done + total / LINES_MAX;
    },
    stop: () => undefined,
  };
}
