import { thisBuild } from "@kvorum/base/node";
import { Command, Option } from "commander";
import { DISRUPTIONS } from "../../pauses/disruptions.ts";
import { WORKLOADS } from "../../workloads/catalogue.ts";
import type { Workload } from "../../workloads/workload.ts";
import { entryFor, type Flag, SECTIONS, VARIANTS, VERBS, type Verb } from "./flags.ts";
import { programName } from "./program-name.ts";

interface Text {
  readonly summary: string;
  readonly details?: string;
  readonly workloads?: readonly Pick<Workload, "name" | "title">[];
  readonly isForMaintainers?: true;
}

const TEXTS: Readonly<Record<Verb, Text>> = {
  compare: {
    summary: "runs workloads on every engine and on etcd, and compares them (the default)",
    details:
      "A list in one flag of the data or the load, such as --value-size 256,4096,65536, is a " +
      "sweep with a plot, and two lists give heat maps. With --endpoint it measures servers that run already.",
    workloads: WORKLOADS,
  },
  page: { summary: "renders the HTML page and the table from a saved JSON report" },
  readme: { summary: "writes the tables of a Markdown page from reports", isForMaintainers: true },
  advise: {
    summary: "measures the engines, on your own snapshot if you like, and recommends one",
    details:
      "Each engine runs with and without values=zstd if the data compress; with --quick on a snapshot only the default engine does. etcd is shown beside " +
      "them if there is one, and a snapshot's history is replayed. " +
      "docs/choosing-an-engine.md states the rule.",
  },
  replay: {
    summary: "replays a snapshot's history on etcd and on each engine, with watches and reads",
    details:
      "Without --snapshot it replays the recording of a Kubernetes control plane. " +
      "docs/replay.md says what is replayed, and what a snapshot can't tell.",
  },
  engines: {
    summary: "measures the storage engines without a server: commits, reads, scans, disk",
    details:
      "It makes the calls that a member makes, and checks every result. In each round every " +
      "engine gets a new process and a new store. The first engine is the reference.",
  },
  pauses: {
    summary: "measures how long a cluster takes no writes when it loses its leader or is restarted",
    details: "It also counts the failed calls, and checks that no acknowledged write is lost.",
    workloads: DISRUPTIONS,
  },
};

/** The bench's commands and flags. It gives help to `print`, and throws instead of exiting. */
export function createProgram(print: (text: string) => void): Command {
  const name = programName();
  const { version, commit } = thisBuild();
  const program = new Command(name)
    .usage("[COMMAND] [flags]")
    .version(`kvorum-bench version: ${version}\nGit SHA: ${commit}`, "--version")
    .helpCommand(false)
    .exitOverride()
    .configureHelp({ helpWidth: 100, subcommandTerm: (command) => command.name() })
    .configureOutput({ writeOut: print, writeErr: () => undefined })
    .addHelpText(
      "after",
      `
Start with:
  ${name} advise --quick     which engine to use, in a few minutes
  ${name} --quick            a first comparison with etcd
  ${name} compare --help     all flags of a command

docs/bench.md explains the method and the columns.`,
    );
  for (const verb of VERBS) addCommand(program, verb);
  return program;
}

function addCommand(program: Command, verb: Verb): void {
  const { summary, details = "", workloads, isForMaintainers } = TEXTS[verb];
  const command = program
    .command(verb, { hidden: isForMaintainers === true })
    .usage("[flags]")
    .summary(summary)
    .description(`This command ${summary}. ${details}`.trimEnd());
  for (const [heading, flags] of Object.entries(SECTIONS)) {
    for (const [name, flag] of Object.entries(flags)) {
      if (flag.verbs.includes(verb)) {
        command.addOption(optionOf(verb, name, flag).helpGroup(`${heading}:`));
      }
    }
  }
  const lines = workloads?.map(({ name, title }) => `  ${name.padEnd(20)}${title}`);
  if (lines !== undefined) command.addHelpText("after", ["\nWorkloads:", ...lines].join("\n"));
}

function optionOf(verb: Verb, name: string, { value, help, defaults = {} }: Flag): Option {
  const option = new Option(
    value === undefined ? `--${name}` : `--${name} <${value}>`,
    typeof help === "string" ? help : entryFor(help, verb),
  );
  // For commander "--no-etcd" would mean that "--etcd" is off.
  option.negate = false;
  const usual = entryFor(defaults, verb);
  const others = VARIANTS.flatMap((variant) => {
    const other = entryFor(defaults, verb, variant);
    return other === undefined || other === usual ? [] : [`; ${other} with --${variant}`];
  });
  return usual === undefined ? option : option.default(usual, usual + others.join(""));
}

/** The text of `--help`, for one command or, without one, for all of them. */
export function helpText(verb: Verb | undefined): string {
  let text = "";
  const program = createProgram((part) => {
    text += part;
  });
  (program.commands.find((command) => command.name() === verb) ?? program).outputHelp();
  return text.trimEnd();
}
