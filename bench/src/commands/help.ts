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
  advise    measures the engines, on your own snapshot if you like, and recommends one
  compare   starts Kvorum on every engine, and etcd if it is installed, runs workloads
            on each in turn, and reports rates, latencies and costs (the default)
  engines   measures the storage engines without a server: commits, reads, scans, disk
  growth    measures put and range as the number of keys grows, then that of connections
  large     measures what a store of 1,000,000 keys costs: memory, restart, snapshot, disk,
            and puts while it is compacted and defragmented
  kubernetes  runs the load of a Kubernetes API server, through etcd's Go client, on
            servers that it starts or on running ones (--endpoint)
  load      runs workloads against running servers (--endpoint)
  page      renders the HTML page and the table from a saved JSON report

For Kvorum's maintainers
  guard     fails if a ratio to etcd has regressed from its value in bench/guard.json
  micro     times single stages (WAL, codec, Raft, ...) without a server
  readme    writes the tables of a Markdown page from reports

Start with
  ${program} advise --quick     which engine to use, in a few minutes
  ${program} --quick            a first comparison with etcd
  ${program} engines --engines lmdb,./my-engine.mjs
  ${" ".repeat(program.length)}                    your own engine beside a built-in one
  ${program} compare --help     all flags of a command
  ${program} --version          the version and commit of this build

docs/bench.md explains the method and the columns.`;

const SERVERS = `Servers
  --engines LIST      engine names or module paths (ENGINES)
  --etcd PATH         an etcd to compare with (default: the one on PATH); --no-etcd for none;
                      may be repeated. The first etcd is the reference, or else the first engine
  --no-kvorum         measure only etcd
  --tls               use TLS for clients and peers, with certificates generated for the run
  --scratch-dir DIR   where the servers keep their data (default: the temporary directory)`;

const LOAD = `Load
  --seconds S         measured time of a run (default SECONDS)
  --warmup S          warm-up time before a run (default 1)
  --connections N     client connections (default 20)
  --streams N         concurrent requests on each connection (default 50)
  --keys N            number of keys (default KEYS)
  --key-size BYTES    size of a key (default 16)
  --value-size BYTES  size of a value (default 256)
  --entropy X         incompressible fraction of a value, 0 to 1 (default 1)
  --processes N       load generator processes that share the connections (default 1)
  --seed N            random seed (default 1)`;

const OPEN_LOOP = `  --rate N            open loop: requests per second, sent whether or not the server keeps up
                      (default: closed loop, in which each request waits for the previous one)
  --sequential        use keys in order, not at random`;

const REPORT = `Report
  --json FILE         all results (default NAME.json)
  --html FILE         a report with plots (default NAME.html)`;

const ROUND_TRIP = `  --round-trip MS     simulated round-trip time between the members (default 0)`;

const COMPARE_MEMBERS = `  --members LIST      cluster sizes: 1, 3 or 1,3 (default 1). With 3, each workload runs at the
                      leader and again at a follower. Those that restart or restore a server
                      are left out, and the default is put, range, txn, watch, leases`;

const CHOICE = `Selection
  --workloads LIST    names from the list below; ycsb means A to F (default: all but those)
  --rounds N          repetitions, each on new processes; medians are shown (default 5)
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
    "Measures the engines in turn, with and without values=zstd if the data compress, and recommends\n" +
      "one. docs/choosing-an-engine.md states the rule.",
    `Selection
  --snapshot FILE     your own data: a snapshot of etcd or Kvorum, which is only read
  --prefer WHAT       ${PREFERENCES.join(", ")} (default: a balance of all)
  --scratch-dir DIR   a directory on the disk that the member will use
                      (default: the temporary directory)
  --engines LIST      engine names or module paths (${PERSISTENT})
  --members LIST      cluster sizes: 1, 3 or 1,3 (default 1)
  --quick             short runs on fewer keys: indicative, in a few minutes
  --rounds N          repetitions; more of them separate smaller differences from noise
                      (default 5)
  --tls               use TLS for clients and peers, with certificates generated for the run`,
    `Generated data, without a snapshot
  --keys N            number of keys (default 100000)
  --key-size BYTES    size of a key (default 16)
  --value-size BYTES  size of a value (default 256)
  --entropy X         incompressible fraction of a value, 0 to 1 (default 1)`,
    `Load
  --seconds S         measured time of a run (default 2)
  --warmup S          warm-up time before a run (default 0.5)
  --rate N            puts per second while the p99 is measured (default 1000, less above 10 kB)
  --connections N     client connections (default 20)
  --streams N         concurrent requests on each connection (default 50)
  --seed N            random seed (default 1)`,
    report("bench-advice"),
  ],
  engines: [
    "Measures the storage engines alone, with the calls that a member makes, and checks every result.\n" +
      "In each round every engine gets a new process and a new store.",
    `Selection
  --engines LIST      engine names or module paths (${PERSISTENT});
                      the first is the reference
  --rounds N          repetitions; more of them separate smaller differences from noise
                      (default 5)
  --scratch-dir DIR   a directory on the disk to measure (default: the temporary directory)`,
    `Data
  --keys N            records in the store (default 50000, or as many values as make 32 MB)
  --value-size BYTES  size of a value (default 256)
  --entropy X         incompressible fraction of a value, 0 to 1 (default 1)`,
    report("bench-engines"),
  ],
  growth: [
    "Fills each server in steps, and measures put, range and resident memory at each step. Then it\n" +
      "measures the same with growing numbers of connections, at the first number of keys.",
    `Steps
  --keys LIST         numbers of keys (default 10000,100000,1000000); 5000000 adds some 6 minutes
  --connections LIST  numbers of connections (default 1,10,100,1000); the steps of --keys use
                      20 connections with 50 streams each
  --streams N         concurrent requests on each of these connections (default 1)
  --rounds N          repetitions of each point (default 1)`,
    servers(PERSISTENT),
    load("3", "").replace(/ {2}--(connections|streams|keys) .*\n/g, ""),
    report("bench-growth"),
  ],
  large: [
    "One table: memory, restart, snapshot, disk, puts during compaction and defragmentation.",
    `Selection
  --rounds N          repetitions (default 1)
  --rate N            requests per second while latency is measured during defragmentation
                      (default 1000); everything else is a closed loop`,
    `A cluster's objects instead of keys of one size
  --data kubernetes   pods, nodes, leases, events and others as an API server stores them
  --size BYTES        total size of keys and values, such as 20GB (default 1GB)
  --phases LIST       phases to run; fill always runs, and the report is written after each.
                      The default is:
      ${USUAL_PHASE_NAMES.join(", ")}
      only when named: ${OPTIONAL_PHASE_NAMES.join(", ")}
  --updates MINUTES   update and compact once a minute for this long, then measure disk and
                      memory (default 0)
  --time-lapse        run those updates and compactions as fast as the server accepts them
  With --data, servers run one at a time, with 10 connections of 10 streams each. These flags are
  then refused: --rounds, --keys, --key-size, --value-size, --entropy and --processes`,
    servers(PERSISTENT),
    load("10", "1000000").replace(
      "warm-up time before a run (default 1)",
      "warm-up time before a run (default 2)",
    ),
    report("bench-large"),
  ],
  kubernetes: [
    `Runs the load of a Kubernetes API server through etcd's Go client. The client is built on first
use, which needs \`go\` on PATH and network access.`,
    `Cluster
  --profile NAME      quick, small or large: 20, 200 or 5,000 nodes (default small)
  --nodes N, --pods N, --value-size BYTES
                      override the profile's number of nodes, number of pods, or size of a pod
  --workers N         concurrent requests
  --watchers N        watches that follow all pods
  --rate N            requests per second in the steady phase
  --seconds S         length of that phase
  --seed N            random seed (default 1)
  --workloads LIST    names from the list below (default: all)
  --rounds N          interleaved repetitions; medians are shown (default 1)`,
    `${servers(PERSISTENT)}
  --members N         cluster size, 1 or 3 (default 1); the client uses the members round-robin
${ROUND_TRIP}`,
    `Running servers, instead of starting any
  --endpoint [NAME=]HOST:PORT[,HOST:PORT...]
                      the members of a cluster; may be repeated, and the first is the reference.
                      All keys are under /kvorum-bench/, and are removed at the end
  --tls, --cacert FILE, --cert FILE, --key FILE, --insecure-skip-tls-verify`,
    report("bench-kubernetes-load"),
    [
      "Workloads",
      ...CLIENT_PHASES.map(({ name, title }) => `  ${name.padEnd(20)}${title(PROFILES.small)}`),
    ].join("\n"),
  ],
  load: [
    `Servers
  --endpoint HOST:PORT   a running server; may be repeated, and connections are spread round-robin.
                      The load leaves its keys behind. put-compacting removes the history of all
                      keys, so on a store that has keys it runs only if --workloads names it
  --no-fill           skip writing the keys first, because they already exist
  --tls, --cacert FILE, --cert FILE, --key FILE, --insecure-skip-tls-verify`,
    CHOICE.replace(/.*--rounds.*\n/, ""),
    `${load("3", "100000")}\n${OPEN_LOOP}`,
    "Report\n  --json FILE         the result of the last workload",
    workloadList(WORKLOADS.filter((workload) => !workload.needsControl && !workload.isUncached)),
  ],
  micro: [
    `  --stages LIST       stages to time (default: all); an unknown name lists them
  --engines LIST      engine names or module paths (${ALL_ENGINES})`,
  ],
  guard: [
    `  --update            rewrite bench/guard.json instead of checking against it
  --against DIR       compare with another built checkout in the same run; needs no etcd
  --workloads LIST    workloads to run (default put,range,mixed,txn-put)
  --engines LIST      engine names or module paths (${ALL_ENGINES})
  --etcd PATH         the etcd to compare with (default: the one on PATH)
  --processes N       load generator processes (default 1)
  --scratch-dir DIR   where the servers keep their data (default: the temporary directory)`,
  ],
  page: [
    `  --from FILE         the JSON report (default bench-report.json); several reports of the same
                      measurement are merged
  --html FILE         the page to write (default: the report's name with .html)`,
  ],
  readme: [
    `  --from FILE         a JSON report (default bench-report.json); may be repeated: one member,
                      three members, large, advise, engines; those of one measurement are merged
  --file FILE         the page to update, between its markers (default docs/bench.md)
  --chart FILE        also write an SVG of the first report's rates, as ratios with intervals`,
  ],
};
