import { ENGINE_NAMES } from "@kvorum/backends";
import { PREFERENCES } from "../advise/measures.js";
import { CLIENT_PHASES } from "../kubernetes/phases.js";
import { PROFILES } from "../kubernetes/profile.js";
import { OPTIONAL_PHASE_NAMES, USUAL_PHASE_NAMES } from "../large/phases.js";
import { WORKLOADS } from "../workloads/catalogue.js";
import type { Workload } from "../workloads/workload.js";
import type { Verb } from "./flags.js";
import { programName } from "./program-name.js";

/** The text of `--help`, for one command or, without one, for all of them. */
export function helpText(verb: Verb | undefined): string {
  if (verb === undefined) return overview(programName());
  return [`Usage: ${programName()} ${verb} [flags]`, ...SECTIONS[verb]].join("\n\n");
}

const overview = (program: string): string => `Usage: ${program} [COMMAND] [flags]

Commands
  advise    measures the engines, on your own snapshot if you like, and says which to take
  compare   starts Kvorum on every engine, and etcd where there is one, runs workloads
            on them in turn, and reports rates, latencies and costs (the default)
  engines   the storage engines alone, without a server: commits, reads, scans, disk
  growth    the same put and range over growing numbers of keys, then of connections
  large     what a store of 1,000,000 keys costs: memory, restart, snapshot, disk,
            and puts while it is compacted and defragmented
  kubernetes  the load of a Kubernetes API server, through etcd's own Go client, on
            servers that it starts or on running ones (--endpoint)
  load      runs workloads against servers that run already (--endpoint)
  page      draws the page and the table of a JSON report again

For Kvorum's maintainers
  guard     a short comparison that fails when a ratio of bench/guard.json was lost
  micro     times single stages (WAL, codec, Raft, ...) without a server
  readme    writes the tables of a Markdown page from reports

Start with
  ${program} advise --quick     which engine to take, in a few minutes
  ${program} --quick            a first comparison with etcd
  ${program} engines --engines lmdb,./my-engine.mjs
  ${" ".repeat(program.length)}                    your own engine beside a built-in one
  ${program} compare --help     all flags of a command

docs/bench.md tells how it is measured and what the columns mean.`;

const SERVERS = `Servers
  --engines LIST      engines, or paths of modules of engines (ENGINES)
  --etcd PATH         an etcd to compare with (default: the one on PATH); --no-etcd for none;
                      may be repeated. The first etcd is the reference, or else the first engine
  --no-kvorum         etcds alone
  --tls               clients and peers speak TLS, with certificates made for the run
  --scratch-dir DIR   where the servers keep their data (default: the system's)`;

const LOAD = `Load
  --seconds S         measured time of a run (default SECONDS)
  --warmup S          before it (default 1)
  --connections N     (default 20)
  --streams N         calls at a time on each connection (default 50)
  --keys N            (default KEYS)
  --key-size BYTES    (default 16)
  --value-size BYTES  (default 256)
  --entropy X         share of a value that can't be compressed, 0 to 1 (default 1)
  --processes N       generator processes that share the connections (default 1)
  --seed N            of everything random (default 1)`;

const OPEN_LOOP = `  --rate N            calls a second, started whether or not the server keeps up
                      (default: each call starts when the one before it has ended)
  --sequential        keys in order, not at random`;

const REPORT = `Report
  --json FILE         everything measured (default NAME.json)
  --html FILE         one page with plots (default NAME.html)`;

const ROUND_TRIP = `  --round-trip MS     a distance between the members, as between regions (default 0)`;

const COMPARE_MEMBERS = `  --members LIST      processes of one cluster: 1, 3 or 1,3 (default 1); with 3 every workload
                      runs at the leader and again at a follower, without those that restart
                      or restore a server; the default is then put, range, txn, watch, leases`;

const CHOICE = `Choice
  --workloads LIST    which ones, by the names below; ycsb is A to F (default: all but those)
  --rounds N          repetitions on new processes, of which medians are shown (default 5)
  --quick             few workloads, short runs, one round: a few minutes`;

function servers(engines: string): string {
  return SERVERS.replace("ENGINES", engines);
}

function load(seconds: string, keys: string): string {
  return LOAD.replace("SECONDS", seconds).replace("KEYS", keys);
}

function report(name: string): string {
  return REPORT.replaceAll("NAME", name);
}

function workloadList(workloads: readonly Workload[]): string {
  const lines = workloads.map(({ name, title }) => `  ${name.padEnd(20)}${title}`);
  return ["Workloads", ...lines].join("\n");
}

const ALL_ENGINES = `default ${ENGINE_NAMES.join(",")}`;
const PERSISTENT = "default: those that store on disk";

const SECTIONS: Readonly<Record<Verb, readonly string[]>> = {
  compare: [
    CHOICE,
    `${servers(ALL_ENGINES)}\n${COMPARE_MEMBERS}\n${ROUND_TRIP}`,
    `${load("2", "100000")}\n${OPEN_LOOP}`,
    report("bench-report"),
    workloadList(WORKLOADS),
  ],
  advise: [
    "Measures the engines in turns, with and without values=zstd if the data compress, and says which\n" +
      "to take. docs/choosing-an-engine.md states the rule.",
    `Choice
  --snapshot FILE     your own data: a snapshot of etcd or Kvorum, which is only read
  --prefer WHAT       ${PREFERENCES.join(", ")} (default: a balance of all)
  --scratch-dir DIR   a directory on the disk that the member will use (default: the system's)
  --engines LIST      engines, or paths of modules of engines (${PERSISTENT})
  --members LIST      processes of one cluster: 1, 3 or 1,3 (default 1)
  --quick             short runs on fewer keys: indicative, in a few minutes
  --rounds N          more rounds tell smaller differences from noise (default 5)
  --tls               clients and peers speak TLS, with certificates made for the run`,
    `Generated data, without a snapshot
  --keys N            (default 100000)
  --key-size BYTES    (default 16)
  --value-size BYTES  (default 256)
  --entropy X         share of a value that can't be compressed, 0 to 1 (default 1)`,
    `Load
  --seconds S         measured time of a run (default 2)
  --warmup S          before it (default 0.5)
  --rate N            puts a second while the p99 is measured (default 1000, less above 10 kB)
  --connections N     (default 20)
  --streams N         calls at a time on each connection (default 50)
  --seed N            of everything random (default 1)`,
    report("bench-advice"),
  ],
  engines: [
    "Measures the storage engines alone, with the calls that a member makes, and checks every result.\n" +
      "In each round every engine gets a new process and a new store.",
    `Choice
  --engines LIST      engines, or paths of modules of engines (${PERSISTENT});
                      the first is the reference
  --rounds N          more rounds tell smaller differences from noise (default 5)
  --scratch-dir DIR   a directory on the disk to measure (default: the system's)`,
    `Data
  --keys N            records in the store (default 50000, or as many values as make 32 MB)
  --value-size BYTES  (default 256)
  --entropy X         share of a value that can't be compressed, 0 to 1 (default 1)`,
    report("bench-engines"),
  ],
  growth: [
    "Fills every server step by step and measures put, range and resident memory at each; then\n" +
      "the same at growing numbers of connections, on the first number of keys.",
    `Steps
  --keys LIST         (default 10000,100000,1000000; 5000000 takes some six minutes more)
  --connections LIST  (default 1,10,100,1000); over keys there are 20 with 50 streams each
  --streams N         calls at a time on each of these connections (default 1)
  --rounds N          repetitions of each point (default 1)`,
    servers(PERSISTENT),
    load("3", "").replace(/ {2}--(connections|streams|keys) .*\n/g, ""),
    report("bench-growth"),
  ],
  large: [
    "One table: memory, restart, snapshot, disk, puts during compaction and defragmentation.",
    `Choice
  --rounds N          (default 1)
  --rate N            calls a second while the latency during defragmentation is taken
                      (default 1000); everything else is a closed loop`,
    `A cluster's objects instead of keys of one size
  --data kubernetes   pods, nodes, leases, events and others as an API server stores them
  --size BYTES        such as 1GB or 20GB, of keys and values (default 1GB)
  --phases LIST       the report is written after each (default: these; fill always runs):
      ${USUAL_PHASE_NAMES.join(", ")}
      only when named: ${OPTIONAL_PHASE_NAMES.join(", ")}
  --updates MINUTES   of changes with a compaction a minute, then disk and memory (default 0)
  --time-lapse        the same changes and compactions, as fast as the server takes them
                      One server at a time, 10 connections with 10 streams each; it takes no
                      --rounds, --keys, --key-size, --value-size, --entropy or --processes`,
    servers(PERSISTENT),
    load("10", "1000000").replace("before it (default 1)", "before it (default 2)"),
    report("bench-large"),
  ],
  kubernetes: [
    `The load of the API server of a Kubernetes cluster, through etcd's own Go client, which Go builds
once. It needs \`go\` on PATH, and the network the first time.`,
    `Cluster
  --profile NAME      quick, small or large: 20, 200 or 5,000 nodes (default small)
  --nodes N, --pods N, --value-size BYTES
                      nodes, their pods, and the size of a pod, where they differ from the profile
  --workers N         calls at a time
  --watchers N        watches that follow all pods
  --rate N            calls a second in the steady phase
  --seconds S         length of that phase
  --seed N            of everything random (default 1)
  --workloads LIST    which ones, by the names below (default: all)
  --rounds N          interleaved repetitions, of which medians are shown (default 1)`,
    `${servers(PERSISTENT)}
  --members N         processes of one cluster, 1 or 3 (default 1); the client goes round them
${ROUND_TRIP}`,
    `Servers that run already, in place of those
  --endpoint [NAME=]HOST:PORT[,HOST:PORT...]
                      the members of a cluster; may be repeated, and the first is the reference.
                      All keys lie under /kvorum-bench/, and are removed at the end
  --tls, --cacert FILE, --cert FILE, --key FILE, --insecure-skip-tls-verify`,
    report("bench-kubernetes-load"),
    [
      "Workloads",
      ...CLIENT_PHASES.map(({ name, title }) => `  ${name.padEnd(20)}${title(PROFILES.small)}`),
    ].join("\n"),
  ],
  load: [
    `Servers
  --endpoint HOST:PORT   a server that runs; may be repeated, connections go round them
                      the load leaves its keys there; put-compacting removes the history of
                      all keys, so where there are some it runs only if --workloads names it
  --no-fill           the keys are there already
  --tls, --cacert FILE, --cert FILE, --key FILE, --insecure-skip-tls-verify`,
    CHOICE.replace(/.*--rounds.*\n/, ""),
    `${load("3", "100000")}\n${OPEN_LOOP}`,
    "Report\n  --json FILE         the result of the last workload",
    workloadList(WORKLOADS.filter((workload) => !workload.needsControl && !workload.isUncached)),
  ],
  micro: [
    `  --stages LIST       which ones (default: all); a wrong name lists them
  --engines LIST      engines, or paths of modules of engines (${ALL_ENGINES})`,
  ],
  guard: [
    `  --update            writes bench/guard.json anew instead of judging by it
  --against DIR       judges by another checkout, built, in the same run; needs no etcd
  --workloads LIST    (default put,range,mixed,txn-put)
  --engines LIST      (${ALL_ENGINES})
  --etcd PATH         (default: the one on PATH); the guard needs one
  --processes N       generator processes (default 1)
  --scratch-dir DIR   where the servers keep their data (default: the system's)`,
  ],
  page: [
    `  --from FILE         the JSON report (default bench-report.json); reports of the same
                      measurement, made at different times, become one
  --html FILE         the page (default: the report's name with .html)`,
  ],
  readme: [
    `  --from FILE         a JSON report (default bench-report.json); may be repeated: one member,
                      three members, large, advise, engines; those of one measurement are joined
  --file FILE         what to write into, between its marks (default docs/bench.md)
  --chart FILE        also writes an SVG of the first report's rates, as ratios with intervals`,
  ],
};
