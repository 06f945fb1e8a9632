import { BenchError } from "../bench-error.js";
import type { Profile } from "./profile.js";

/** A phase of the Go program, as the report shows it. */
export interface ClientPhase {
  /** As the Go program and `--workloads` have it. */
  readonly name: string;
  readonly title: (profile: Profile) => string;
  /** The kinds of calls whose rate and latency are the phase's own. */
  readonly calls: readonly string[];
  /** Kinds that are a row of their own as well, with a title. */
  readonly parts: Readonly<Record<string, string>>;
}

const whole = (value: number): string => value.toLocaleString("en-US");

const EVENT = { event: "from the update until the last watch has its event" };

/** In the order in which they run: the others need the pods of the first. */
export const CLIENT_PHASES: readonly ClientPhase[] = [
  {
    name: "create",
    calls: ["create"],
    parts: {},
    title: ({ pods, workers }) => `create ${whole(pods)} pods with ${workers} workers`,
  },
  {
    name: "update",
    calls: ["update"],
    parts: {},
    title: () => "update each pod at its last revision (GuaranteedUpdate)",
  },
  {
    name: "update-watched",
    calls: ["update"],
    parts: EVENT,
    title: ({ watchers }) =>
      `update pods while ${watchers} watches, a stream each, follow all with the old values`,
  },
  {
    name: "update-shared",
    calls: ["update"],
    parts: EVENT,
    title: ({ watchers }) => `the same with all ${watchers} watches on one stream`,
  },
  {
    name: "list",
    calls: ["list"],
    parts: {},
    title: () => "list all pods in pages of 500; a call is a page",
  },
  {
    name: "list-stream",
    calls: ["list-stream"],
    parts: {},
    title: () => "list all pods with one RangeStream; a call is a list",
  },
  {
    name: "get",
    calls: ["get"],
    parts: {},
    title: () => "get one pod",
  },
  {
    name: "steady",
    calls: ["renew", "update", "get", "create", "list"],
    title: ({ nodes, ratePerSecond }) =>
      `${whole(ratePerSecond)} calls a second, at which ${whole(nodes)} nodes renew their leases`,
    parts: {
      renew: "renew a node's lease, every 10 s",
      update: "update a pod",
      get: "get a pod",
      create: "create an event that expires",
      list: "a page of 500 pods",
      event: "from the update until three watches have its event",
      "client delay": "from when a call is due until the client starts it; part of each latency",
    },
  },
];

/** Those that a list names, or all; always behind the first. @throws BenchError "USAGE" */
export function findClientPhases(list: string | undefined): readonly ClientPhase[] {
  const known = CLIENT_PHASES.map(({ name }) => name);
  const names = list?.split(",") ?? known;
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new BenchError("USAGE", `--workloads ${unknown}: there are ${known.join(", ")}`);
  }
  return CLIENT_PHASES.filter(({ name }, i) => i === 0 || names.includes(name));
}
