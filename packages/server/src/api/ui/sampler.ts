import { type Clock, messageOf, rethrowInvariant, type Timer } from "@kvorum/base";
import type { MemberSamples, Sample, SamplesResponse } from "@kvorum/ui/host-api";
import type { Asker, ClusterAccess } from "./cluster-access.ts";
import { readFigures } from "./figures.ts";
import { uiLimits } from "./limits.ts";
import { listMembers, type MemberList } from "./member-list.ts";
import { type Reading, sampleBetween } from "./sample.ts";

/** What is kept of one member. */
interface Record {
  readonly samples: Sample[];
  last: Reading | undefined;
  problem: string | null;
  /** Resolves when the current reading has ended. */
  inFlight?: Promise<void> | undefined;
}

/**
 * The members' metrics for the last few minutes, collected only while somebody is looking. Sampling
 * starts with the first request and stops a minute after the last.
 */
export class Sampler {
  readonly #cluster: ClusterAccess;
  readonly #clock: Clock;
  readonly #records = new Map<string, Record>();
  #members: MemberList["members"] = [];
  /** The most recent asker, whose credentials are used to reach the members. */
  #asker: Asker | undefined;
  #timer: Timer | undefined;
  #askedMs = 0;

  constructor(cluster: ClusterAccess, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** The samples later than `afterMs`. @throws ApiError for one who may not list the members */
  async samplesAfter(asker: Asker, afterMs: number): Promise<SamplesResponse> {
    const { members } = await listMembers(this.#cluster, asker);
    this.#members = members;
    this.#asker = asker;
    this.#askedMs = this.#clock.nowMs();
    if (this.#timer === undefined) {
      this.#timer = this.#clock.every(uiLimits.sampleIntervalMs, () => this.#tick());
      await this.#read(asker);
    }
    return {
      intervalMs: uiLimits.sampleIntervalMs,
      timeMs: this.#clock.wallMs(),
      members: members.map(({ ID, name }): MemberSamples => {
        const { samples, last, problem } = this.#recordOf(String(ID));
        return {
          id: String(ID),
          name,
          engine: last?.figures.engine ?? null,
          problem,
          samples: samples.filter(({ timeMs }) => timeMs > afterMs),
        };
      }),
    };
  }

  stop(): void {
    this.#timer?.clear();
    this.#timer = undefined;
    this.#asker = undefined;
  }

  #tick(): void {
    const isSeen = this.#clock.nowMs() - this.#askedMs <= uiLimits.unseenMs;
    if (isSeen && this.#asker !== undefined) void this.#read(this.#asker);
    else this.stop();
  }

  /** One reading of each member at a time: an unresponsive one can take a whole interval. */
  async #read(asker: Asker): Promise<void> {
    const readings = this.#members.map((member) => {
      const record = this.#recordOf(String(member.ID));
      record.inFlight ??= this.#readOne(member, asker).then(() => {
        record.inFlight = undefined;
      });
      return record.inFlight;
    });
    await Promise.all(readings);
  }

  async #readOne(member: MemberList["members"][number], asker: Asker): Promise<void> {
    const record = this.#recordOf(String(member.ID));
    try {
      const access = await this.#cluster.member(member, asker);
      const figures = readFigures(await access.metrics());
      const reading = { timeMs: this.#clock.wallMs(), figures };
      const sample = record.last && sampleBetween(record.last, reading);
      if (sample !== undefined) record.samples.push(sample);
      if (record.samples.length > uiLimits.samplesMax) record.samples.shift();
      record.last = reading;
      record.problem = null;
    } catch (error) {
      rethrowInvariant(error);
      record.problem = messageOf(error);
    }
  }

  #recordOf(id: string): Record {
    return this.#records.getOrInsert(id, { samples: [], last: undefined, problem: null });
  }
}
