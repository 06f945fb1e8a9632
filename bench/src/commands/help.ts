import { clientPhases } from "../kubernetes/phases.js";
import { PROFILES } from "../kubernetes/profile.js";
import { wrap } from "../report/terminal.js";
import { WORKLOADS } from "../workloads/catalogue.js";
import type { Workload } from "../workloads/workload.js";
import { entryFor, FLAGS, type Flag, SECTIONS, VARIANTS, type Verb } from "./flags.js";
import { programName } from "./program-name.js";

/** The text of `--help`, for one command or, without one, for all of them. */
export function helpText(verb: Verb | undefined): string {
  if (verb === undefined) return overview(programName());
  const sections = Object.entries(SECTIONS).flatMap(([heading, flags]) => {
    const lines = flagsOf(verb, flags).map(([name, flag]) => flagText(verb, name, flag));
    return lines.length === 0 ? [] : [[heading, ...lines].join("\n")];
  });
  const workloads = WORKLOADS_OF[verb]?.map(({ name, title }) => `  ${name.padEnd(20)}${title}`);
  return [
    `Usage: ${programName()} ${verb} [flags]`,
    wrap(DESCRIPTIONS[verb] ?? ""),
    ...sections,
    refusals(verb),
    workloads === undefined ? "" : ["Workloads", ...workloads].join("\n"),
  ]
    .filter((text) => text !== "")
    .join("\n\n");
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

const DESCRIPTIONS: Partial<Record<Verb, string>> = {
  advise:
    "Measures the engines in turn, with and without values=zstd if the data compress, and " +
    "recommends one. docs/choosing-an-engine.md states the rule.",
  engines:
    "Measures the storage engines alone, with the calls that a member makes, and checks every " +
    "result. In each round every engine gets a new process and a new store. The first engine is " +
    "the reference.",
  growth:
    "Fills each server in steps, and measures put, range and resident memory at each step. Then it " +
    "measures the same with growing numbers of connections, at the first number of keys.",
  large:
    "One table: memory, restart, snapshot, disk, puts during compaction and defragmentation. With " +
    "--data, servers run one at a time.",
  kubernetes:
    "Runs the load of a Kubernetes API server through etcd's Go client. The client is built on " +
    "first use, which needs `go` on PATH and network access. The profile sets the defaults of the " +
    "data and the load.",
  load:
    "The load leaves its keys behind. put-compacting removes the history of all keys, so on a " +
    "store that has keys it runs only if --workloads names it.",
};

const WORKLOADS_OF: Partial<Record<Verb, readonly Pick<Workload, "name" | "title">[]>> = {
  compare: WORKLOADS,
  load: WORKLOADS.filter((workload) => !workload.needsControl && !workload.isUncached),
  kubernetes: clientPhases(PROFILES.small),
};

function flagsOf(verb: Verb, flags: Readonly<Record<string, Flag>> = FLAGS): [string, Flag][] {
  return Object.entries(flags).filter(([, { verbs }]) => verbs.includes(verb));
}

const FLAG_COLUMNS = 22;

function flagText(verb: Verb, name: string, { value, help, defaults = {} }: Flag): string {
  const usual = entryFor(defaults, verb);
  const others = VARIANTS.flatMap((variant) => {
    const other = entryFor(defaults, verb, variant);
    return other === undefined || other === usual ? [] : [`; ${other} with --${variant}`];
  });
  const text = typeof help === "string" ? help : entryFor(help, verb);
  const note = usual === undefined ? "" : ` (default ${usual}${others.join("")})`;
  const head = `  --${name} ${value ?? ""}`.trimEnd();
  return wrap(text + note, { lead: `${head}  `.padEnd(FLAG_COLUMNS) });
}

/** A line for each mode of the command in which flags are refused. */
function refusals(verb: Verb): string {
  const flags = flagsOf(verb);
  const modes = [...new Set(flags.flatMap(([, { ignored = [] }]) => ignored))].filter(
    ({ verb: only = verb, given, missing, isTolerated }) =>
      only === verb && !isTolerated && flags.some(([name]) => name === (given ?? missing)),
  );
  const lines = modes.map((mode) => {
    const names = flags.flatMap(([name, flag]) =>
      flag.ignored?.includes(mode) ? `--${name}` : [],
    );
    return wrap(`Refused ${mode.where.split(/[,;]/)[0]}: ${names.join(", ")}.`);
  });
  return lines.join("\n");
}
