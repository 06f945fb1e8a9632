/** A timer that was set; `clear` is safe to call at any time and more than once. */
export interface Timer {
  clear(): void;
}

/**
 * Time as a port, so that members can run in simulated time. Code that uses it never calls
 * `Date.now`, `performance.now`, `setTimeout` or `setInterval`.
 */
export interface Clock {
  /** Milliseconds since the Unix epoch; may jump. For timestamps shown to people and for ids. */
  wallMs(): number;
  /** Milliseconds since an arbitrary start, with fractions; never goes back. For durations. */
  nowMs(): number;
  /** Runs `callback` once after `delayMs`, which may be of any length. */
  after(delayMs: number, callback: () => void): Timer;
  /** Runs `callback` every `periodMs` until cleared; never keeps the process alive by itself. */
  every(periodMs: number, callback: () => void): Timer;
  /** Runs `callback` after the pending IO events, before any timer. */
  soon(callback: () => void): void;
  /** Undefined unless the process has a CPU limit. */
  cpuUse?(): CpuUse | undefined;
}

export interface CpuUse {
  /** CPU time of all threads, since an arbitrary start. */
  readonly usedMs: number;
  /** The CPU limit in cores; it may be a fraction. */
  readonly coresMax: number;
}
