import type { Clock, Timer } from "@kvorum/base";
import { signal } from "@preact/signals";
import { type CallError, Code, callErrorOf } from "../api/call-error.js";
import type { Gateway } from "../api/gateway.js";
import type { MembersAnswer, SamplesAnswer } from "../host-api.js";
import { type MemberCurve, mergeSamples } from "./member-curves.js";

const MEMBERS_EVERY_MS = 2_000;

/** The members' state for the Cluster page. It polls while that page is open. */
export class ClusterState {
  readonly answer = signal<MembersAnswer | undefined>(undefined);
  readonly error = signal<CallError | undefined>(undefined);
  readonly curves = signal<readonly MemberCurve[]>([]);
  readonly intervalMs = signal(5_000);
  readonly #clock: Clock;
  readonly #gateway: Gateway;
  #aborter = new AbortController();
  #timers: Timer[] = [];

  constructor(clock: Clock, gateway: Gateway) {
    this.#clock = clock;
    this.#gateway = gateway;
  }

  start(): void {
    this.stop();
    this.error.value = undefined;
    this.#aborter = new AbortController();
    void this.#repeat(async (signal) => {
      this.answer.value = await this.#gateway.host<MembersAnswer>("members", {
        signal,
        isPolling: true,
      });
      return MEMBERS_EVERY_MS;
    });
    void this.#repeat(async (signal) => {
      const known = this.curves.value.flatMap(({ samples }) => samples.at(-1)?.timeMs ?? 0);
      // A member that was away may have fewer than the others.
      const path = `samples?after=${known.length === 0 ? 0 : Math.min(...known)}`;
      const answer = await this.#gateway.host<SamplesAnswer>(path, { signal, isPolling: true });
      this.curves.value = mergeSamples(this.curves.value, answer);
      this.intervalMs.value = answer.intervalMs;
      return answer.intervalMs;
    });
  }

  stop(): void {
    this.#aborter.abort();
    for (const timer of this.#timers) timer.clear();
    this.#timers = [];
  }

  /** Asks for the members now, as something was done to them. */
  async refresh(): Promise<void> {
    this.answer.value = await this.#gateway.host<MembersAnswer>("members");
  }

  /** @param ask asks once and says after how many milliseconds it does so again */
  async #repeat(ask: (signal: AbortSignal) => Promise<number>): Promise<void> {
    const { signal } = this.#aborter;
    while (!signal.aborted) {
      let pauseMs = MEMBERS_EVERY_MS;
      try {
        pauseMs = await ask(signal);
        if (!signal.aborted) this.error.value = undefined;
      } catch (error) {
        if (signal.aborted) return;
        const failure = callErrorOf(error);
        this.error.value = failure;
        // Whoever did not want to sign in is not asked again every second.
        if (failure.code === Code.unauthenticated || failure.code === Code.permissionDenied) return;
      }
      await new Promise<void>((resolve) => {
        this.#timers.push(this.#clock.after(pauseMs, resolve));
      });
    }
  }
}
