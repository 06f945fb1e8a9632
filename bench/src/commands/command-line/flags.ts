import { PREFERENCES } from "../../advise/measures.ts";
import { DISTRIBUTIONS } from "../../load/distributions.ts";
import { DEFAULT_LOAD } from "../../load/load-options.ts";
import { MIXABLE } from "../../workloads/kv/mix.ts";

/**
 * Every flag of the bench, with its commands, its help and its defaults. `program.ts` gives this
 * table to commander.
 */

export const VERBS = [
  "compare",
  "page",
  "readme",
  "advise",
  "replay",
  "engines",
  "pauses",
] as const;
export type Verb = (typeof VERBS)[number];

/** Flags that give a command other defaults. */
export const VARIANTS = ["quick"] as const;

/** The most specific entry counts, also where it is undefined. */
type ByCommand<T> = Partial<Record<"all" | Verb | `${Verb} --${(typeof VARIANTS)[number]}`, T>>;

export interface Flag {
  /** What the help calls its value; a flag without one is a switch. */
  readonly value?: string;
  readonly multiple?: true;
  /** Where the flag means something; given elsewhere it is an error. */
  readonly verbs: readonly Verb[];
  readonly help: string | ByCommand<string>;
  readonly defaults?: ByCommand<string | number | undefined>;
  readonly ignored?: readonly Mode[];
}

/** A way to run a command in which some of its flags have no effect. */
export interface Mode {
  readonly verb?: Verb;
  /** The flag that must be given, or missing, for this mode. */
  readonly given?: string;
  readonly missing?: string;
  /** Worded to follow "--flag means nothing". */
  readonly where: string;
}

const withFlag = (given: string, why = ""): Mode => ({ given, where: `with --${given}${why}` });

const SNAPSHOT = withFlag("snapshot", ", whose keys and values are used");
const ENDPOINT = withFlag("endpoint", ", which starts no server");
const NO_ENDPOINT: Mode = {
  missing: "endpoint",
  where: "without --endpoint",
};

const REPORTING = ["compare", "advise", "replay", "engines"] as const;
const MEASURING = [...REPORTING, "pauses"] as const;
const LOADING = ["compare", "advise"] as const;

const STARTED = { verbs: ["compare"], ignored: [ENDPOINT] } as const;
const CONTENDING = { ...STARTED, verbs: ["compare", "advise", "replay", "pauses"] } as const;
const RUNNING = { verbs: ["compare"], ignored: [NO_ENDPOINT] } as const;
const GENERATED = { verbs: [...LOADING, "engines"], ignored: [SNAPSHOT] } as const;

const SELECTION = {
  snapshot: {
    value: "FILE",
    verbs: ["advise", "replay", "compare"],
    help: "your own data: a snapshot of etcd or Kvorum, which is only read",
  },
  metrics: {
    value: "FILE",
    verbs: ["advise", "replay"],
    help: "a saved /metrics page, for the replay's shares of reads, lease calls and watchers",
    ignored: [{ verb: "advise", missing: "snapshot", where: "without --snapshot" }],
  },
  prefer: {
    value: "WHAT",
    verbs: ["advise"],
    help: `${PREFERENCES.join(", ")} (default: a balance of all)`,
  },
  "exceeds-memory": {
    verbs: ["advise"],
    help: "the store will not fit into memory, so cold reads count in the score",
  },
  workloads: {
    value: "LIST",
    verbs: ["compare", "pauses"],
    help: {
      compare:
        "names from the list below, ycsb for A to F, or mixes such as put:40+delete:10+range:50, of " +
        `${MIXABLE.join(", ")} (default: all but YCSB; put,range in a sweep)`,
      pauses: "names from the list below (default: all)",
    },
  },
  rounds: {
    value: "N",
    verbs: MEASURING,
    help: "repetitions; medians are shown, and more rounds separate smaller differences from noise",
    // Rounds count for more than their length: five halve the interval of three.
    defaults: {
      compare: 5,
      "compare --quick": 1,
      advise: 5,
      replay: 4,
      "replay --quick": 3,
      engines: 5,
      "engines --quick": 1,
      pauses: 5,
    },
  },
  quick: {
    verbs: REPORTING,
    help: {
      all: "few workloads and short runs: a few minutes",
      advise: "short runs on fewer keys, and 3 rounds on a snapshot: indicative, in a few minutes",
      replay: "fewer rounds and shorter runs",
      engines: "one round on fewer keys",
    },
  },
} as const satisfies Record<string, Flag>;

const SERVERS = {
  engines: {
    value: "LIST",
    verbs: MEASURING,
    help: {
      all: "engine names or module paths (default: those that store on disk)",
      pauses: "engine names or module paths, each with any server flags",
      engines:
        "engine names or module paths; a list of values sweeps a setting: " +
        "'leveldb?block=4KiB,64KiB' (default: those that store on disk)",
      compare:
        "engine names or module paths, each with any server flags: 'lmdb,lmdb --cache-bytes=1'. " +
        "A list of values sweeps a setting: 'leveldb?block=4KiB,64KiB' " +
        "(default: those that store on disk)",
    },
    defaults: { pauses: "lmdb" },
    ignored: [ENDPOINT, withFlag("no-kvorum")],
  },
  etcd: {
    value: "PATH",
    multiple: true,
    verbs: CONTENDING.verbs,
    help: {
      all:
        "an etcd to compare with, and any server flags behind it (default: the one on PATH); may be " +
        "repeated. The first etcd is the reference, or else the first engine",
      advise: "the etcd to show beside the engines (default: the one on PATH)",
    },
    ignored: [ENDPOINT, withFlag("no-etcd")],
  },
  "no-etcd": { ...CONTENDING, help: "measure only Kvorum" },
  "no-kvorum": { ...STARTED, verbs: ["compare", "replay", "pauses"], help: "measure only etcd" },
  members: {
    value: "LIST",
    verbs: CONTENDING.verbs,
    help: {
      compare:
        "cluster sizes: 1, 3 or 1,3. With 3, each workload runs at the leader and again at a " +
        "follower, those that restart or restore a server are left out, and fewer run by default",
      advise: "cluster sizes: 1, 3 or 1,3",
      replay: "cluster size, 1 or 3; the load is spread over the members",
      pauses: "cluster size, 3 or 5",
    },
    defaults: { all: 1, pauses: 3 },
    ignored: [{ ...ENDPOINT, verb: "compare" }],
  },
  "round-trip": {
    ...STARTED,
    value: "MS",
    verbs: ["compare", "pauses"],
    help: "simulated round-trip time between the members (default 0)",
  },
  tls: {
    verbs: CONTENDING.verbs,
    help: "use TLS; servers that the bench starts get certificates generated for the run",
  },
  "scratch-dir": {
    ...STARTED,
    value: "DIR",
    verbs: MEASURING,
    help: "a directory on the disk to measure (default: the temporary directory)",
  },
} as const satisfies Record<string, Flag>;

const RUNNING_SERVERS = {
  endpoint: {
    value: "ADDRESS",
    multiple: true,
    verbs: RUNNING.verbs,
    help:
      "[NAME=]URL[,URL...], the members of a cluster, each also as HOST:PORT; may be repeated, and " +
      "the first is the reference. docs/bench.md says what the load leaves behind",
  },
  user: {
    ...RUNNING,
    value: "NAME[:PASSWORD]",
    help: "the user to log in as; the password may also be in ETCDCTL_PASSWORD",
  },
  "no-fill": {
    ...RUNNING,
    help: "skip writing the keys first, because they already exist",
  },
  cacert: {
    ...RUNNING,
    value: "FILE",
    help: "the CA of the servers' certificates",
    ignored: [NO_ENDPOINT, withFlag("insecure-skip-tls-verify")],
  },
  cert: {
    ...RUNNING,
    value: "FILE",
    help: "a client certificate",
    ignored: [NO_ENDPOINT, { missing: "key", where: "without --key" }],
  },
  key: {
    ...RUNNING,
    value: "FILE",
    help: "its private key",
    ignored: [NO_ENDPOINT, { missing: "cert", where: "without --cert" }],
  },
  "insecure-skip-tls-verify": { ...RUNNING, help: "accept any server certificate" },
} as const satisfies Record<string, Flag>;

const STORED = {
  keys: {
    ...GENERATED,
    value: "N",
    help: {
      all: "number of keys",
      compare: "number of keys; without it, a sweep's largest store has at most 256 MB",
      engines: "records in the store; without it, at most 32 MB of keys and values",
    },
    defaults: {
      all: DEFAULT_LOAD.keyCount,
      "compare --quick": 10_000,
      "advise --quick": 25_000,
      engines: 50_000,
      "engines --quick": 10_000,
    },
  },
  "key-size": {
    ...GENERATED,
    value: "BYTES",
    help: { all: "size of a key", engines: "size of a key, which a member stores with its value" },
    defaults: { all: DEFAULT_LOAD.keyBytes },
  },
  "value-size": {
    ...GENERATED,
    value: "BYTES",
    help: "size of a value, such as 256 or 4KB, or a range of equally frequent sizes: 100-10KB",
    defaults: { all: DEFAULT_LOAD.valueBytes },
  },
  entropy: {
    ...GENERATED,
    value: "X",
    help: "incompressible fraction of a value, 0 to 1",
    defaults: { all: DEFAULT_LOAD.entropy },
  },
  distribution: {
    ...GENERATED,
    value: "NAME",
    help: `how keys are chosen: ${DISTRIBUTIONS.join(", ")} (default: uniform, unless a workload names its own)`,
  },
  size: {
    value: "BYTES",
    verbs: ["replay"],
    help: "copy the snapshot's keys until their keys and values have this size, such as 20GB",
  },
} as const satisfies Record<string, Flag>;

const LOAD = {
  seconds: {
    value: "S",
    verbs: REPORTING,
    help: {
      all: "measured time of a run",
      engines: "time of the random reads and of the scans, and the least time of the steady state",
      replay: "length of a run; at full speed all servers make the writes that etcd would, roughly",
    },
    defaults: {
      all: DEFAULT_LOAD.seconds,
      "compare --quick": 0.7,
      compare: 2,
      advise: 2,
      replay: 2,
      engines: 0.1,
      "advise --quick": 0.6,
      "replay --quick": 1,
    },
  },
  warmup: {
    value: "S",
    verbs: [...LOADING, "replay", "pauses"],
    help: {
      all: "warm-up time before a run",
      replay:
        "length of the warm-up, counted like --seconds; its first 2 seconds get their own rows",
    },
    defaults: {
      all: DEFAULT_LOAD.warmupSeconds,
      "compare --quick": 0.3,
      advise: 0.5,
      replay: 6,
      pauses: 1,
      "advise --quick": 0.15,
      "replay --quick": 1,
    },
  },
  connections: {
    value: "N",
    verbs: LOADING,
    help: "client connections",
    defaults: { all: DEFAULT_LOAD.connections },
  },
  streams: {
    value: "N",
    verbs: LOADING,
    help: "concurrent requests on each connection",
    defaults: { all: DEFAULT_LOAD.streams },
  },
  rate: {
    value: "N",
    verbs: ["compare", "advise", "replay"],
    help: {
      all:
        "open loop: requests per second, sent whether or not the server keeps up (default: closed " +
        "loop, in which each request waits for the previous one)",
      advise:
        "your writes per second, at which p99 and CPU time are measured (default 1000, or 200 in " +
        "a replay; less for large values)",
      replay:
        "your writes per second, for the run at a fixed rate (default 200, less for large values)",
    },
  },
  processes: {
    value: "N",
    verbs: ["compare"],
    help: "load generator processes that share the connections",
    defaults: { all: DEFAULT_LOAD.processes },
    ignored: [withFlag("snapshot", ", which one process reads")],
  },
  seed: {
    value: "N",
    verbs: [...LOADING, "engines"],
    help: "random seed",
    defaults: { all: DEFAULT_LOAD.seed },
  },
} as const satisfies Record<string, Flag>;

const reportFiles = (extension: string) => ({
  compare: `bench-report.${extension}`,
  advise: `bench-advice.${extension}`,
  replay: `bench-replay.${extension}`,
  engines: `bench-engines.${extension}`,
  pauses: `bench-pauses.${extension}`,
});

const REPORT = {
  from: {
    value: "FILE",
    multiple: true,
    verbs: ["readme", "page"],
    help: "a JSON report; may be repeated, and reports of the same measurement are merged",
    defaults: { page: reportFiles("json").compare, readme: reportFiles("json").compare },
  },
  json: {
    value: "FILE",
    verbs: MEASURING,
    help: "all results",
    defaults: reportFiles("json"),
  },
  html: {
    value: "FILE",
    verbs: [...MEASURING, "page"],
    help: {
      all: "a report with plots",
      pauses: "the report as a page",
      page: "the page to write (default: the report's name with .html)",
    },
    defaults: reportFiles("html"),
  },
  csv: { value: "FILE", verbs: [...MEASURING, "page"], help: "the medians as CSV" },
  markdown: { value: "FILE", verbs: [...MEASURING, "page"], help: "the tables as Markdown" },
  "cpu-profile": {
    value: "DIR",
    verbs: ["compare"],
    help: "write each server's CPU profiles there, for each workload; this lowers the rates",
    ignored: [ENDPOINT],
  },
  baseline: {
    value: "FILE",
    verbs: [...REPORTING, "page"],
    help: "an earlier JSON report of the same load, to show what has changed since",
  },
  "fail-below": {
    value: "RATIO",
    verbs: [...REPORTING, "page"],
    help: "exit with 1 if a speed has clearly fallen, to below this part of the baseline's: 0.9",
    ignored: [{ missing: "baseline", where: "without --baseline" }],
  },
  file: {
    value: "FILE",
    verbs: ["readme"],
    help: "the page to update, between its markers (default docs/figures.md)",
  },
  chart: {
    value: "FILE",
    verbs: ["readme"],
    help: "also write an SVG of the first replay and the first comparison, as ratios",
  },
} as const satisfies Record<string, Flag>;

/** The flags under the headings of the help. */
export const SECTIONS: Readonly<Record<string, Readonly<Record<string, Flag>>>> = {
  Selection: SELECTION,
  "What to measure": SERVERS,
  "Servers that run already": RUNNING_SERVERS,
  Data: STORED,
  Load: LOAD,
  Report: REPORT,
};

export const FLAGS = {
  ...SELECTION,
  ...SERVERS,
  ...RUNNING_SERVERS,
  ...STORED,
  ...LOAD,
  ...REPORT,
} as const satisfies Record<string, Flag>;

type ValueOf<F> = F extends { multiple: true }
  ? string[]
  : F extends { value: string }
    ? string
    : boolean;
export type Flags = {
  readonly [Name in keyof typeof FLAGS]?: ValueOf<(typeof FLAGS)[Name]> | undefined;
};

/** @param variant one of `VARIANTS` that is given */
export function entryFor<T>(entries: ByCommand<T>, verb: Verb, variant?: string): T | undefined {
  const key = [`${verb} --${variant}`, verb, "all"].find((name) => name in entries);
  return entries[key as keyof typeof entries];
}
